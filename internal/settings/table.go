package settings

import (
	"strings"
	"time"

	"github.com/aof2/aof"
)

// Setting is one option of a store or of the server. Its flag, its variable, its key in a file, its help and its row in
// aof config all come from here.
type Setting struct {
	Key      string // in a file, such as hot_file_size
	Help     string
	OfServer bool // Only aof serve uses the setting. Its key stands in the table [serve].

	field string // its name in the errors of aof.Options
	value kind
}

// BucketKey is the key of the setting that names the bucket.
const BucketKey = "cold"

// serverTable is the table of a file that has the settings of the server.
const serverTable = "serve"

// Name is the key with its table, such as serve.listen.
func (s *Setting) Name() string {
	if s.OfServer {
		return serverTable + "." + s.Key
	}
	return s.Key
}

// Flag is the name of the flag, without dashes before it.
func (s *Setting) Flag() string { return strings.ReplaceAll(s.Key, "_", "-") }

// Variable is the name of the environment variable.
func (s *Setting) Variable() string { return "AOF_" + strings.ToUpper(s.Key) }

// IsLimit reports whether the setting is about retention.
func (s *Setting) IsLimit() bool { return strings.HasPrefix(s.Key, "retention_") }

// All has the settings of a store, and then those of the server.
var All = []*Setting{
	{
		Key: "hot_file_size", field: "HotFileSize",
		Help:  "maximum size of new journal files (default 64MiB)",
		value: sizeOf(func(o *Values) *int64 { return &o.HotFileSize }),
	},
	{
		Key: "max_record", field: "MaxRecord",
		Help:  "maximum size of a record, including its type and headers (default 16MiB)",
		value: sizeOf(func(o *Values) *int64 { return &o.MaxRecord }),
	},
	{
		Key: "max_batch", field: "MaxBatch",
		Help:  "maximum size of a batch, including framing (default 32MiB)",
		value: sizeOf(func(o *Values) *int64 { return &o.MaxBatch }),
	},
	{
		Key: "max_unflushed", field: "MaxUnflushed",
		Help:  "maximum size of accepted records that are not yet on disk (default 32MiB)",
		value: sizeOf(func(o *Values) *int64 { return &o.MaxUnflushed }),
	},
	{
		Key: "hot_budget", field: "HotBudget",
		Help:  "disk space for everything except packs; by default, all free space less a reserve",
		value: sizeOf(func(o *Values) *int64 { return &o.HotBudget }),
	},
	{
		Key: "warm_budget", field: "WarmBudget",
		Help:  "disk space for packs; by default, all free space less a reserve",
		value: sizeOf(func(o *Values) *int64 { return &o.WarmBudget }),
	},
	{
		Key: "cold", field: "Cold",
		Help:  "the store's bucket: file:///directory, s3://bucket/prefix or none",
		value: urlOf(func(o *Values) *string { return &o.Bucket }),
	},
	{
		Key: "local_age", field: "LocalAge",
		Help:  "age at which uploaded records are evicted from the disk; by default, only when space is needed",
		value: ageOf(func(o *Values) *time.Duration { return &o.LocalAge }),
	},
	{
		Key: "deleted_age", field: "DeletedAge",
		Help:  "how long deleted records may remain in shared packs, or none for no limit (default 30d)",
		value: untilOf(func(o *Values) *time.Duration { return &o.DeletedAge }),
	},
	{
		Key: "key_age", field: "KeyAge",
		Help:  "how long idempotency keys are remembered (default 1h)",
		value: finiteAge{func(o *Values) *time.Duration { return &o.KeyAge }},
	},
	{
		Key: "max_keys", field: "MaxKeys",
		Help:  "maximum number of idempotency keys that are remembered at once (default 1000000)",
		value: finiteCount{func(o *Values) *int64 { return &o.MaxKeys }},
	},
	{
		Key: "hot_only", field: "HotOnly",
		Help:  "do not compress journal files into packs",
		value: switchOf(func(o *Values) *bool { return &o.HotOnly }),
	},
	{
		Key: "retention_age", field: "Retention.MaxAge",
		Help:  "retention age for streams without their own limits (default none)",
		value: ageOf(func(o *Values) *time.Duration { return &o.Retention.MaxAge }),
	},
	{
		Key: "retention_bytes", field: "Retention.MaxBytes",
		Help:  "retention size for streams without their own limits (default none)",
		value: keptOf(func(o *Values) *int64 { return &o.Retention.MaxBytes }),
	},
	{
		Key: "retention_records", field: "Retention.MaxRecords",
		Help:  "retention count for streams without their own limits (default none)",
		value: countOf(func(o *Values) *int64 { return &o.Retention.MaxRecords }),
	},
	{
		Key: "retention_share", field: "RetentionShare",
		Help:  "fraction of records that may expire at once without confirmation (default 0.5)",
		value: shareOf(func(o *Values) *float64 { return &o.RetentionShare }),
	},
	{
		Key: "when_full", field: "WhenFull",
		Help:  "whether appends to a full store fail or wait (default fail)",
		value: choiceOf(func(o *Values) *aof.WhenFull { return &o.WhenFull }),
	},
	{
		Key: "close_timeout", field: "CloseTimeout",
		Help:  "how long closing waits for accepted records to become durable (default 10s)",
		value: durationOf(func(o *Values) *time.Duration { return &o.CloseTimeout }),
	},
	{
		Key: "must_exist", field: "MustExist",
		Help:  "fail instead of creating a new store, for example if its disk is not mounted",
		value: switchOf(func(o *Values) *bool { return &o.MustExist }),
	},
	{
		Key: "listen", OfServer: true,
		Help:  "address to listen on, or none for the Unix socket only (default 127.0.0.1:4637)",
		value: addressOf(func(o *Values) *string { return &o.Server.Listen }),
	},
	{
		Key: "tls_cert", OfServer: true,
		Help:  "PEM file with the TLS certificate chain",
		value: textOf(func(o *Values) *string { return &o.Server.Cert }),
	},
	{
		Key: "tls_key", OfServer: true,
		Help:  "PEM file with the TLS private key",
		value: textOf(func(o *Values) *string { return &o.Server.Key }),
	},
	{
		Key: "plain_http", OfServer: true,
		Help:  "serve other machines without TLS, for use behind a proxy that encrypts",
		value: switchOf(func(o *Values) *bool { return &o.Server.PlainHTTP }),
	},
	{
		Key: "tokens", OfServer: true,
		Help:  "token file; by default, tokens.toml in the store's directory",
		value: textOf(func(o *Values) *string { return &o.Server.Tokens }),
	},
	{
		Key: "guests", OfServer: true,
		Help:  "let local users list, read, create and append without a token",
		value: switchOf(func(o *Values) *bool { return &o.Server.Guests }),
	},
	{
		Key: "remote_admin", OfServer: true,
		Help:  "honour the trim, delete and admin permissions over the network, not only on the Unix socket",
		value: switchOf(func(o *Values) *bool { return &o.Server.RemoteAdmin }),
	},
	{
		Key: "cors_origin", OfServer: true,
		Help:  "comma-separated origins allowed by CORS, such as https://app.example",
		value: textOf(func(o *Values) *string { return &o.Server.Origins }),
	},
	{
		Key: "metrics_streams", OfServer: true,
		Help:  "streams that get per-stream metrics, such as orders,payments.*",
		value: textOf(func(o *Values) *string { return &o.Server.MetricsStreams }),
	},
	{
		Key: "max_followers", OfServer: true,
		Help:  "maximum number of live readers, counted per request (default 5000)",
		value: countOf(func(o *Values) *int64 { return &o.Server.MaxFollowers }),
	},
	{
		Key: "no_request_numbers", OfServer: true,
		Help:  "do not store the numbers with which clients retry safely; earlier versions can then still open the store",
		value: switchOf(func(o *Values) *bool { return &o.Server.NoRequestNumbers }),
	},
	{
		Key: "upload_every", OfServer: true,
		Help: "upload interval, or none to upload only full journal files; by default 1s, or none in a bucket " +
			"created by an earlier version",
		value: rhythmOf{func(o *Values) *time.Duration { return &o.Server.UploadEvery }},
	},
	{
		Key: "lease", OfServer: true,
		Help: "enable failover with a lease of this length, such as 15s; appends stop if the bucket is " +
			"unreachable for longer; none disables failover",
		value: leaseOf(func(o *Values) *time.Duration { return &o.Server.Lease }),
	},
	{
		Key: "name", OfServer: true,
		Help:  "name of this machine in a failover pair; by default, the host name",
		value: textOf(func(o *Values) *string { return &o.Server.Name }),
	},
	{
		Key: "address", OfServer: true,
		Help:  "URL at which clients reach this machine of a pair; by default, derived from listen and the host name",
		value: textOf(func(o *Values) *string { return &o.Server.Address }),
	},
	{
		Key: "kafka_listen", OfServer: true,
		Help:  "address to listen on for Kafka clients, such as 127.0.0.1:9092; by default, none",
		value: addressOf(func(o *Values) *string { return &o.Server.KafkaListen }),
	},
	{
		Key: "kafka_advertise", OfServer: true,
		Help:  "host and port at which Kafka clients reach this machine; by default, the address that they connect to",
		value: textOf(func(o *Values) *string { return &o.Server.KafkaAdvertise }),
	},
	{
		Key: "kafka_peer", OfServer: true,
		Help:  "kafka_advertise of the other machine of a pair, or of both with a comma between them",
		value: textOf(func(o *Values) *string { return &o.Server.KafkaPeer }),
	},
	{
		Key: "kafka_acks1_disk", OfServer: true,
		Help:  "in a pair, acknowledge acks=1 without waiting for the bucket; a failover can then lose these records",
		value: switchOf(func(o *Values) *bool { return &o.Server.KafkaAcks1Disk }),
	},
	{
		Key: "drain", OfServer: true,
		Help:  "how long to keep serving after a stop signal, while /readyz returns 503",
		value: durationOf(func(o *Values) *time.Duration { return &o.Server.Drain }),
	},
	{
		Key: "lock_wait", OfServer: true,
		Help:  "how long to wait for another process to release the address and the store; by default, drain plus 45s",
		value: durationOf(func(o *Values) *time.Duration { return &o.Server.LockWait }),
	},
	{
		Key: "log_level", OfServer: true,
		Help:  "debug (logs every request), info, warn or error (default info)",
		value: levelOf(func(o *Values) *string { return &o.Server.LogLevel }),
	},
}
