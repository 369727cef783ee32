package coordinator

// Action is something the coordinator can do next.
type Action struct {
	Kind ActionKind
	File uint64 // the hot file it is about, 0 when it is about none
	Pack uint64 // the pack it is about, 0 when it is about none
}

// ActionKind names an Action.
type ActionKind uint8

// What the coordinator does.
const (
	Sleep    ActionKind = iota // nothing: until something changes
	Activate                   // the first append of this life waits
	Prepare                    // appends will soon want another file
	Seal                       // a file is complete
	Retain                     // streams may hold more than their limits allow
	Recycle                    // a file holds nothing that is needed, or only what lies in a pack too and room is short
	Drop                       // a pack holds nothing that is needed
	Remove                     // another pack has taken the place of one, and nobody reads in it any more
	Release                    // somebody wants the room of the files that are kept for appends
	Evict                      // a pack lies in the bucket too, and its room is needed for another
	Cut                        // a sealed file is not in a pack yet, or in one that is whole nowhere
	Roll                       // only the room of the open file could be had
	Snapshot                   // the journal behind the last one has grown, or a dead file waits for it
	Merge                      // packs have become many and small, or half of one is dead
	kinds
)

// State is all that the next action depends on.
type State struct {
	WantsActivation bool
	WantsFile       bool
	Decides         bool        // it is a decision that waits for it
	Rolling         bool        // the open file will be complete when what has been accepted is written
	Full            bool        // the last attempt to prepare a file failed
	OpenYields      bool        // there is no room, and ending the open file gives some back
	Due             bool        // something has changed, or time has come, by which limits may be exceeded
	Rolled          uint64      // the oldest complete file that is not sealed, 0 when none
	Dead            uint64      // the oldest sealed file without a live run, 0 when none
	Packed          uint64      // the oldest hot file that lies in a pack and may go, 0 when none
	Spare           bool        // that file may also go to be written again
	Pressed         bool        // hot files must go for others to have room, or one has been here for long enough, or its pack is ripe
	ToCut           uint64      // the oldest sealed file with live runs that lie in no pack, 0 when none
	ToRecut         uint64      // a pack that is whole nowhere, and whose hot file is there, 0 when none
	DeadPack        uint64      // the oldest pack without a live segment, 0 when none
	ToRemove        uint64      // a pack that was merged and that nobody reads in any more, 0 when none
	ToRelease       bool        // somebody wants the room of the files that are kept for appends
	EvictForCut     uint64      // the pack that goes if another one is to be cut and finds no room, 0 when none may
	PacksFull       bool        // the last attempt to cut found no room for a pack
	ToEvict         uint64      // the pack that goes now: somebody asked for that, one that is to be hydrated finds no room, or it was here for long enough; 0 when none
	ToMerge         uint64      // the first of the packs that are to become one, 0 when none are, or something else is to be done
	MergeFrees      bool        // that gives room back, or nobody has looked yet whether another one does
	Moving          bool        // packs are on their way into the bucket
	Vouching        bool        // something goes once the bucket has said that it still has it
	OlderFile       uint64      // where the older of the two kept snapshots begins, 0 when there is none
	Behind          uint64      // decisions behind the newer one
	Folded          uint64      // what they cost to fold, see catalog.Folded
	LastFile        uint64      // the file that was sealed last, 0 when none is there
	Unsaved         bool        // a sealed file may hold decisions that no snapshot has
	Rests           bool        // the last snapshot took its share of the time
	Former          bool        // a snapshot may have what was to be forgotten
	Streams         int         // live streams: what a snapshot costs
	Failed          [kinds]bool // actions that failed since anything changed
}

// snapshotEvery is how many decisions may gather behind a snapshot; a catalog
// with more streams than that is written more rarely, so that the cost of
// snapshots stays a share of the cost of the decisions.
const snapshotEvery = 1024

// leaveAt is what may be left to the next life to fold when a store of so many
// streams closes. Folding a decision costs as much as it costs a snapshot to hold
// some dozen streams.
func leaveAt(streams int) uint64 { return 64 + uint64(streams)/16 }

// Plan says what whoever does actions of some kinds does next. It is a pure function: no clock, no lock, no disk.
//
// Two actions wait for others that are more urgent and may give room back, whoever does these. Where there was no room for another
// file, the next attempt comes behind them, or appends that are tried again and again would keep them from being done. A decision waits
// for files to be sealed only, which takes moments: it may be what makes room for the others. And the files that are kept for appends are
// removed behind them, and behind the open file if that is about to be complete, because they may leave more.
func Plan(s State, does set) Action {
	others, seals := false, false
	for a := range s.due {
		switch {
		case s.Failed[a.Kind]:
		case does.has(a.Kind) && !(others && (a.Kind == Release || a.Kind == Prepare && (seals || !s.Decides))):
			return a
		case !does.has(a.Kind):
			others, seals = others || s.clears(a), seals || a.Kind == Seal
		}
	}
	return Action{Kind: Sleep}
}

// due yields what is to be done, the most urgent first, also what has failed.
//
// A file is recycled once both kept snapshots begin behind it: the older one must
// do when the newer is damaged, and it needs every decision since. Until then
// another snapshot is what brings that nearer, unless the file is only just being
// sealed: the snapshot would begin in it. A snapshot also
// comes behind each sealed file: what is decided in that stands there only, and a
// byte that changes in it would cost the store more than records. Files that have been cut stay as long as nothing presses: reading them
// costs less. So do packs that have been uploaded, until another one finds no room.
func (s *State) due(yield func(Action) bool) {
	old := s.toRecycle()
	for _, row := range []struct {
		is bool
		a  Action
	}{
		{s.WantsActivation, Action{Kind: Activate}},
		{s.WantsFile && !s.Full, Action{Kind: Prepare}},
		{s.Rolled != 0, Action{Kind: Seal, File: s.Rolled}},
		{s.Due, Action{Kind: Retain}},
		{old != 0 && s.OlderFile > old, Action{Kind: Recycle, File: old}},
		{old != 0 && s.OlderFile <= old && s.Rolled != old, Action{Kind: Snapshot}},
		{s.DeadPack != 0, Action{Kind: Drop, Pack: s.DeadPack}},
		{s.ToRemove != 0, Action{Kind: Remove, Pack: s.ToRemove}},
		{s.ToRelease && !s.rolls(), Action{Kind: Release}},
		{s.cuts() && s.PacksFull && s.EvictForCut != 0, Action{Kind: Evict, Pack: s.EvictForCut}},
		{s.ToEvict != 0, Action{Kind: Evict, Pack: s.ToEvict}},
		{s.ToCut != 0, Action{Kind: Cut, File: s.ToCut}},
		{s.ToRecut != 0, Action{Kind: Cut, Pack: s.ToRecut}},
		{s.OpenYields, Action{Kind: Roll}},
		{s.Unsaved && !s.Rests || s.Former, Action{Kind: Snapshot}},
		{s.WantsFile, Action{Kind: Prepare}},
		{s.Behind > snapshotEvery+uint64(s.Streams)/4, Action{Kind: Snapshot}},
		{s.ToMerge != 0, Action{Kind: Merge, Pack: s.ToMerge}},
	} {
		if row.is && !yield(row.a) {
			return
		}
	}
}

// rolls reports whether there will be another complete file in a moment, which can be sealed.
func (s *State) rolls() bool { return s.Rolling && !s.Failed[Seal] }

// cuts reports whether a pack is to be made of a hot file.
func (s *State) cuts() bool { return s.ToCut != 0 || s.ToRecut != 0 }

// toRecycle is the file that is recycled next, the oldest that may go: 0 when there is none.
func (s *State) toRecycle() uint64 {
	if s.Packed != 0 && s.Pressed && (s.Dead == 0 || s.Packed < s.Dead) {
		return s.Packed
	}
	return s.Dead
}

// clears reports whether an action that is due may give room back.
func (s *State) clears(a Action) bool {
	switch a.Kind {
	case Seal, Retain, Recycle, Drop, Remove, Release, Evict, Cut, Roll:
		return true
	case Snapshot:
		return s.toRecycle() != 0
	case Merge:
		return s.MergeFrees && s.ToCut != 0
	}
	return false
}

// everything is the actions of all kinds, and what happens elsewhere.
const everything = ^set(0)

// Clears reports whether something is left to be done that may give room back, by whoever does actions of some kinds. Of everything
// that is also what follows as soon as what has been accepted is written, or as soon as the bucket has got on.
func Clears(s State, does set) bool {
	if does == everything && (s.rolls() || s.cuts() && s.PacksFull && (s.Moving || s.MergeFrees) || s.Vouching) {
		return true
	}
	for a := range s.due {
		if !s.Failed[a.Kind] && does.has(a.Kind) && s.clears(a) {
			return true
		}
	}
	return false
}
