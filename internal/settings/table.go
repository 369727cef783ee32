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
		Help:  "size of the largest journal files made from now on; they begin small",
		value: sizeOf(func(o *Values) *int64 { return &o.HotFileSize }),
	},
	{
		Key: "max_record", field: "MaxRecord",
		Help:  "size of the largest record, with its type and headers",
		value: sizeOf(func(o *Values) *int64 { return &o.MaxRecord }),
	},
	{
		Key: "max_batch", field: "MaxBatch",
		Help:  "size of the largest batch, headers included",
		value: sizeOf(func(o *Values) *int64 { return &o.MaxBatch }),
	},
	{
		Key: "max_unflushed", field: "MaxUnflushed",
		Help:  "how much may be accepted but not on disk yet",
		value: sizeOf(func(o *Values) *int64 { return &o.MaxUnflushed }),
	},
	{
		Key: "hot_budget", field: "HotBudget",
		Help:  "disk space for everything except packs; 0: all that is free, less 2 % of the disk and room for some packs",
		value: sizeOf(func(o *Values) *int64 { return &o.HotBudget }),
	},
	{
		Key: "warm_budget", field: "WarmBudget",
		Help:  "disk space for packs; 0: all that is free, less the same",
		value: sizeOf(func(o *Values) *int64 { return &o.WarmBudget }),
	},
	{
		Key: "cold", field: "Cold",
		Help:  "bucket that packs are uploaded to: file:///directory, s3://bucket/prefix, or none",
		value: urlOf(func(o *Values) *string { return &o.Bucket }),
	},
	{
		Key: "local_age", field: "LocalAge",
		Help:  "how long records stay on the disk once the bucket has them; none: as long as there is room",
		value: ageOf(func(o *Values) *time.Duration { return &o.LocalAge }),
	},
	{
		Key: "deleted_age", field: "DeletedAge",
		Help:  "how long deleted or trimmed records may stay in a pack next to others; none: no limit",
		value: untilOf(func(o *Values) *time.Duration { return &o.DeletedAge }),
	},
	{
		Key: "hot_only", field: "HotOnly",
		Help:  "stop cutting journal files into packs",
		value: switchOf(func(o *Values) *bool { return &o.HotOnly }),
	},
	{
		Key: "retention_age", field: "Retention.MaxAge",
		Help:  "age at which records may be trimmed, in streams without their own limits; none: no limit",
		value: ageOf(func(o *Values) *time.Duration { return &o.Retention.MaxAge }),
	},
	{
		Key: "retention_bytes", field: "Retention.MaxBytes",
		Help:  "how many bytes each of these streams keeps; none: no limit",
		value: keptOf(func(o *Values) *int64 { return &o.Retention.MaxBytes }),
	},
	{
		Key: "retention_records", field: "Retention.MaxRecords",
		Help:  "how many records each of these streams keeps; none: no limit",
		value: countOf(func(o *Values) *int64 { return &o.Retention.MaxRecords }),
	},
	{
		Key: "retention_share", field: "RetentionShare",
		Help:  "share of the records with the same age limit that may expire at once without confirmation",
		value: shareOf(func(o *Values) *float64 { return &o.RetentionShare }),
	},
	{
		Key: "when_full", field: "WhenFull",
		Help:  "what an append does if there is no room and none is being made",
		value: choiceOf(func(o *Values) *aof.WhenFull { return &o.WhenFull }),
	},
	{
		Key: "close_timeout", field: "CloseTimeout",
		Help:  "how long closing waits for accepted records to become durable",
		value: durationOf(func(o *Values) *time.Duration { return &o.CloseTimeout }),
	},
	{
		Key: "must_exist", field: "MustExist",
		Help:  "refuse to begin a store where there is none, for instance because its disk is not mounted",
		value: switchOf(func(o *Values) *bool { return &o.MustExist }),
	},
	{
		Key: "listen", OfServer: true,
		Help:  "address to serve, or none for the socket in the directory alone",
		value: addressOf(func(o *Values) *string { return &o.Server.Listen }),
	},
	{
		Key: "tls_cert", OfServer: true,
		Help:  "file with the certificate, and those that vouch for it, in PEM",
		value: textOf(func(o *Values) *string { return &o.Server.Cert }),
	},
	{
		Key: "tls_key", OfServer: true,
		Help:  "file with its key",
		value: textOf(func(o *Values) *string { return &o.Server.Key }),
	},
	{
		Key: "plain_http", OfServer: true,
		Help:  "serve other machines without TLS, because a proxy or a mesh encrypts",
		value: switchOf(func(o *Values) *bool { return &o.Server.PlainHTTP }),
	},
	{
		Key: "tokens", OfServer: true,
		Help:  "file with the tokens; the default is tokens.toml in the directory",
		value: textOf(func(o *Values) *string { return &o.Server.Tokens }),
	},
	{
		Key: "guests", OfServer: true,
		Help:  "let everybody on this machine list, read, create and append without a token",
		value: switchOf(func(o *Values) *bool { return &o.Server.Guests }),
	},
	{
		Key: "remote_admin", OfServer: true,
		Help:  "let the rights trim, delete and admin count on the address too",
		value: switchOf(func(o *Values) *bool { return &o.Server.RemoteAdmin }),
	},
	{
		Key: "cors_origin", OfServer: true,
		Help:  "web pages whose scripts may use the server, such as https://app.example, separated by commas",
		value: textOf(func(o *Values) *string { return &o.Server.Origins }),
	},
	{
		Key: "metrics_streams", OfServer: true,
		Help:  "streams with metrics of their own, such as orders,payments.*",
		value: textOf(func(o *Values) *string { return &o.Server.MetricsStreams }),
	},
	{
		Key: "max_followers", OfServer: true,
		Help: "requests that may wait for records at once, 5000 by default: a consumer has one for each stream " +
			"that it follows",
		value: countOf(func(o *Values) *int64 { return &o.Server.MaxFollowers }),
	},
	{
		Key: "upload_every", OfServer: true,
		Help: "how often the bucket gets what is new, such as 5m; none waits until a journal file is full. " +
			"The default is 1s, and none in a bucket that an earlier version began",
		value: rhythmOf{func(o *Values) *time.Duration { return &o.Server.UploadEvery }},
	},
	{
		Key: "lease", OfServer: true,
		Help: "makes a pair of the servers with this bucket, such as 15s: one leads, and the other takes over after " +
			"that time. Appends stop while the bucket is away for longer; none: end the pair",
		value: leaseOf(func(o *Values) *time.Duration { return &o.Server.Lease }),
	},
	{
		Key: "name", OfServer: true,
		Help:  "name of this machine in a pair; the default is that of the host",
		value: textOf(func(o *Values) *string { return &o.Server.Name }),
	},
	{
		Key: "address", OfServer: true,
		Help:  "URL at which clients reach this machine of a pair; the default is made of listen and the name of the host",
		value: textOf(func(o *Values) *string { return &o.Server.Address }),
	},
	{
		Key: "drain", OfServer: true,
		Help:  "how long to serve on after the signal to end, while /readyz says 503",
		value: durationOf(func(o *Values) *time.Duration { return &o.Server.Drain }),
	},
	{
		Key: "lock_wait", OfServer: true,
		Help: "how long to wait for the address and the store, such as for the previous program to let go of " +
			"them; the default is 45s longer than drain",
		value: durationOf(func(o *Values) *time.Duration { return &o.Server.LockWait }),
	},
	{
		Key: "log_level", OfServer: true,
		Help:  "debug, which has every request, info, warn or error",
		value: levelOf(func(o *Values) *string { return &o.Server.LogLevel }),
	},
}
