package aofkafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/kafka/batch"
	"github.com/aof2/aof/internal/kafka/table"
)

// role is the part that a broker plays for a request. Clients retry both of its errors.
type role struct {
	elsewhere *kerr.Error // the client should find the leader again
	failed    *kerr.Error // the store cannot do this at present, and has changed nothing
}

var (
	asLeader      = role{kerr.NotLeaderForPartition, kerr.KafkaStorageError}
	asCoordinator = role{kerr.NotCoordinator, kerr.CoordinatorNotAvailable}
	asOffsetStore = role{kerr.NotCoordinator, kerr.CoordinatorLoadInProgress} // older Java clients retry no other code
	asController  = role{kerr.NotController, kerr.KafkaStorageError}
	asDirectory   = role{kerr.LeaderNotAvailable, kerr.LeaderNotAvailable}
)

var errNotLeader = errors.New("this machine is not the leader")

func refusef(code *kerr.Error, format string, args ...any) error {
	return batch.Refusal{Code: code, Why: fmt.Sprintf(format, args...)}
}

// unsettled marks the failure of a step after which a change may be incomplete or undone. It returns nil for nil.
func unsettled(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: the change may have been made in part; repeat the request: %w", aof.ErrUnsettled, err)
}

// causes are the errors that a client has caused, with their codes.
var causes = []struct {
	err  error
	code *kerr.Error
}{
	{aof.ErrNotFound, kerr.UnknownTopicOrPartition},
	{aof.ErrExists, kerr.TopicAlreadyExists},
	{aof.ErrTrimmed, kerr.OffsetOutOfRange},
	{aof.ErrTooLarge, kerr.MessageTooLarge},
	{aof.ErrInvalid, kerr.InvalidRequest},
	{table.ErrOutOfOrder, kerr.OutOfOrderSequenceNumber},
	{table.ErrOldEpoch, kerr.InvalidProducerEpoch},
}

// classify returns the code for an error, and whether the operator has to learn of it.
func (r *request) classify(err error) (code *kerr.Error, trouble bool) {
	moved := errors.Is(err, errNotLeader) || errors.Is(err, context.Canceled) || errors.Is(err, aof.ErrFenced) &&
		r.s.ack == aof.AckBucket || errors.Is(err, aof.ErrClosed)
	switch {
	case errors.Is(err, aof.ErrUnsettled): // the only code that leaves open whether the change was made
		return kerr.RequestTimedOut, !moved
	case errors.As(err, &code):
		return code, false
	case moved:
		return r.api.role.elsewhere, false
	case errors.Is(err, aof.ErrCorrupt), errors.Is(err, aof.ErrUnavailable): // whatever else they wrap
		return r.api.role.failed, true
	case errors.Is(err, aof.ErrTooLarge) && r.api.key == kmsg.Fetch: // for the memory budget, which is no client's fault
		return r.api.role.failed, true
	}
	for _, c := range causes {
		if errors.Is(err, c.err) {
			return c.code, false
		}
	}
	return r.api.role.failed, true
}

// code returns the error code for a result, which may be nil.
func (r *request) code(err error) int16 {
	if err == nil {
		return 0
	}
	code, trouble := r.classify(err)
	if r.failure = cmp.Or(r.failure, code); trouble {
		_ = r.noteFailure(err) // which returns its argument
	}
	return code.Code
}

// explain is code for a response that also has a message.
func (r *request) explain(err error) (int16, *string) {
	if err == nil {
		return 0, nil
	}
	return r.code(err), new(fmt.Sprintf("%.1000s", err))
}

// noteFailure tells the operator of an error, unless it is nil, and returns it. Clients retry without a word.
func (r *request) noteFailure(err error) error {
	if name := r.api.key.Name(); err != nil {
		r.s.host.Failed(name, err)
		r.s.host.Warn("kafka "+name, "a Kafka request failed", slog.String("request", name),
			slog.String("caller", r.caller.Name), slog.String("error", err.Error()))
	}
	return err
}
