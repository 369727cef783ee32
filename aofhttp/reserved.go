package aofhttp

import (
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// This file protects reserved streams from every caller.

// withoutReserved removes a caller's rights to write to reserved streams. Its other rights for them also need Admin.
func withoutReserved(caller Caller) Caller {
	if may := caller.May; may != nil {
		caller.May = func(right Right, stream string) bool {
			if right == Consume { // the permission for a Kafka group is the same over both protocols
				stream = strings.TrimPrefix(stream, aof.KafkaGroupPrefix)
			}
			if aof.IsReservedStream(stream) && (right == Append || right == Create || !may(Admin, "")) {
				return false
			}
			return may(right, stream)
		}
	}
	return caller
}

// changedStream is call.stream for a route that removes records or sets limits. It refuses reserved streams to an
// admin too, because the web UI and a script that trims every stream do not know what they are for.
func changedStream(c *call) (*aof.Stream, error) {
	if aof.IsReservedStream(c.name) {
		return nil, problem("invalid", "%s. `aof trim` and `aof rm` accept --force", wire.WhyReserved(c.name))
	}
	return c.stream()
}
