package catalog

import "slices"

// The state streams, in which a store keeps its own tables. Their names end in a NUL, which no other name may contain,
// so they cannot collide with a user's stream or be named in a request.
const (
	KeysStream      = "_aof.keys\x00"
	ClientsStream   = "_aof.clients\x00"
	ConsumersStream = "_aof.consumers\x00"
	KafkaStream     = "_aof.kafka\x00"
)

var stateStreams = [...]string{KeysStream, ClientsStream, ConsumersStream, KafkaStream}

// IsState reports whether name is that of a state stream.
func IsState(name string) bool { return slices.Contains(stateStreams[:], name) }

// IsReserved reports whether a store or a server keeps its own state in the stream of that name.
//
// It compares whole names and not a prefix, because existing stores may have other streams that begin with "_aof.".
func IsReserved(name string) bool { return name == "_aof.sent" || IsState(name) }

// StateStreams returns how many state streams exist.
func (s *streams) StateStreams() (n int) {
	for _, name := range stateStreams {
		if _, ok := s.names.get(name); ok {
			n++
		}
	}
	return n
}

// trimMark is the last trim of a stream that has a Place.
type trimMark struct {
	place uint64 // Trimmed.Place
	seq   uint64 // of the decision
}

// mark records the place of a trim.
func (s *streams) mark(ordinal uint32, m trimMark) {
	s.marks.set(s.owner, ordinal, m)
	s.lastMarked = max(s.lastMarked, m.place)
}

// hasState reports whether a snapshot needs the feature featureState.
func (s *streams) hasState() bool { return s.StateStreams() > 0 || s.marks.size > 0 }
