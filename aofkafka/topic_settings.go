package aofkafka

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/kafka/table"
)

// The settings of a topic that have an effect.
const (
	cleanupPolicy   = "cleanup.policy"
	retentionMs     = "retention.ms"
	retentionBytes  = "retention.bytes"
	maxMessageBytes = "max.message.bytes"
	timestampType   = "message.timestamp.type"

	defaultMaxMessage = 1<<20 + 12 // as in Kafka
)

// harmless are the settings that are stored and reported, and have no effect.
var harmless = strings.Fields(`compression.gzip.level compression.lz4.level compression.type compression.zstd.level
	delete.retention.ms file.delete.delay.ms flush.messages flush.ms index.interval.bytes local.retention.bytes
	local.retention.ms max.compaction.lag.ms message.downconversion.enable message.format.version
	message.timestamp.after.max.ms message.timestamp.before.max.ms message.timestamp.difference.max.ms
	min.cleanable.dirty.ratio min.compaction.lag.ms min.insync.replicas preallocate remote.storage.enable segment.bytes
	segment.index.bytes segment.jitter.ms segment.ms unclean.leader.election.enable`)

var policies = regexp.MustCompile(`^ *(compact|delete) *(, *(compact|delete) *)?$`)

// checkSetting refuses a setting that aof does not know or cannot honour. A nil value stands for the default.
func checkSetting(name string, value *string) error {
	text := *cmp.Or(value, new(""))
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	valid, want := len(text) <= 100, "at most 100 bytes"
	switch name {
	case cleanupPolicy:
		valid, want = valid && policies.MatchString(text), "delete, compact or both"
	case retentionMs, retentionBytes:
		valid, want = valid && err == nil && n >= -1, "a number, or -1 for no limit"
	case maxMessageBytes:
		valid, want = valid && err == nil && n >= 0 && n <= math.MaxInt32, "a number of bytes"
	case timestampType:
		valid, want = text == "CreateTime", "CreateTime"
	default:
		if !slices.Contains(harmless, name) {
			return refusef(kerr.InvalidConfig, "aof does not support the topic setting %.100q", name)
		}
	}
	if value != nil && !valid {
		return refusef(kerr.InvalidConfig, "%s must be %s, not %.100q", name, want, text)
	}
	return nil
}

// number returns a stored setting that has been checked.
func number(t *table.Topic, name string) (n int64, set bool) {
	text, set := t.Settings[name]
	if set {
		n, _ = strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	}
	return n, set
}

// keepsAll reports whether a topic is only compacted. Its consumers rely on the last record of each key.
func keepsAll(t *table.Topic) bool {
	policy, set := t.Settings[cleanupPolicy]
	return set && !strings.Contains(policy, "delete")
}

// changes are new values of settings. A nil value restores the default.
type changes map[string]*string

func (c changes) String() string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		words = append(words, name+"="+*cmp.Or(c[name], new("(default)")))
	}
	return strings.Join(words, " ")
}

// retention returns the limits of a topic's streams, or nil if they follow the store's.
func (r *request) retention(t *table.Topic) *aof.Retention {
	if len(t.Streams) == 0 {
		return nil
	}
	if st := r.s.engine.Stream(t.Streams[0]); st != nil {
		if limits, own := st.Retention(); own {
			return &limits
		}
	}
	return nil
}

// configured returns a topic with changed settings, and the limits of its streams. Limits that the changes do not name
// stay as they are, because an operator may have set them with `aof retention set`.
func (r *request) configured(old *table.Topic, c changes) (t table.Topic, _ *aof.Retention, _ error) {
	t = table.Topic{Streams: old.Streams, Settings: map[string]string{}}
	maps.Copy(t.Settings, old.Settings)
	for _, name := range slices.Sorted(maps.Keys(c)) {
		if err := checkSetting(name, c[name]); err != nil {
			return t, nil, err
		}
		if delete(t.Settings, name); c[name] != nil {
			t.Settings[name] = *c[name]
		}
	}
	if keepsAll(&t) {
		return t, &aof.Retention{}, nil
	}
	own, defaults := r.retention(old), r.s.store.Options().Retention
	if keepsAll(old) {
		own, c = nil, changes{retentionMs: nil, retentionBytes: nil}
	}
	limits := *cmp.Or(own, &defaults)
	ms, hasAge := number(&t, retentionMs)
	bytes, hasBytes := number(&t, retentionBytes)
	_, newAge := c[retentionMs]
	_, newBytes := c[retentionBytes]
	if newAge {
		if limits.MaxAge = defaults.MaxAge; hasAge {
			limits.MaxAge = time.Duration(limitOf(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
		}
	}
	if newBytes {
		if limits.MaxBytes = defaults.MaxBytes; hasBytes {
			limits.MaxBytes = limitOf(bytes, math.MaxInt64)
		}
	}
	switch {
	case !newAge && !newBytes:
		return t, own, nil
	case !hasAge && !hasBytes && limits == defaults:
		return t, nil, nil
	}
	return t, &limits, nil
}

// limitOf converts a limit: in Kafka, -1 is no limit and 0 keeps nothing. So large a limit as most is none either.
func limitOf(n, most int64) int64 {
	if n < 0 || n >= most {
		return 0
	}
	return max(n, 1)
}

// effective returns the values of a topic's settings. The limits are those that its first stream really has.
func (r *request) effective(t *table.Topic) map[string]string {
	all := map[string]string{cleanupPolicy: "delete", timestampType: "CreateTime"}
	all[maxMessageBytes] = fmt.Sprint(defaultMaxMessage)
	maps.Copy(all, t.Settings)
	limits := cmp.Or(r.retention(t), new(r.s.store.Options().Retention))
	all[retentionMs] = fmt.Sprint(cmp.Or(limits.MaxAge.Milliseconds(), -1))
	all[retentionBytes] = fmt.Sprint(cmp.Or(limits.MaxBytes, -1))
	return all
}
