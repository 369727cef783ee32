package aofcmd

import (
	"cmp"
	"slices"

	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/settings"
)

const serveKafkaHelp = `

With --kafka-listen, the server also speaks the Kafka protocol, with the same certificate. A client
sends its token as the password of SASL PLAIN. See docs/kafka/guide.md.`

// kafkaOptions checks the settings of the Kafka listener, before anything is opened.
func kafkaOptions(o *settings.Server) (aofkafka.Options, error) {
	k := aofkafka.Options{Advertise: o.KafkaAdvertise, Acks1Disk: o.KafkaAcks1Disk}
	if o.KafkaListen == human.None {
		o.KafkaListen = ""
	}
	if o.KafkaListen == "" {
		if o.KafkaAdvertise != "" || o.KafkaPeer != "" {
			return k, usagef("add --kafka-listen HOST:PORT", "kafka_advertise and kafka_peer need kafka_listen")
		}
		return k, nil
	}
	if o.Lease > 0 || o.KafkaPeer != "" {
		k.Advertise = cmp.Or(k.Advertise, o.KafkaListen)
		others := slices.DeleteFunc(list(o.KafkaPeer), func(address string) bool { return address == k.Advertise })
		if len(others) != 1 {
			return k, usagef("set --kafka-peer to the --kafka-advertise of the other machine, such as logs-2:9092",
				"Kafka clients fail over only if they are told the address of exactly one other machine")
		}
		k.Peer = others[0]
	}
	if err := k.Check(o.Lease > 0); err != nil {
		return k, usagef("check --kafka-advertise, --kafka-peer and --lease", "%v", err)
	}
	return k, nil
}
