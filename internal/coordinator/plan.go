package coordinator

import "github.com/aof2/aof/internal/sched"

// Action is something the coordinator can do next.
type Action struct {
	Kind ActionKind
	File uint64 // the hot file it is about, 0 when it is about none
	Pack uint64 // the pack it is about, 0 when it is about none
}

// ActionKind names an Action.
type ActionKind = sched.ActionKind

// The kinds of action, each with the reason for it. Package sched has those whose results the mover reads.
const (
	Sleep    = sched.Sleep
	Activate = sched.Activate
	Prepare  = sched.Prepare
	Seal     = sched.Seal
	Cut      = sched.Cut
	Evict    = sched.Evict
)

// The other kinds of action.
const (
	Retain   = sched.Evict + 1 + iota // streams may hold more than their limits allow
	Recycle                           // a file has no live records, or they are in a pack too and room is short
	Drop                              // a pack holds nothing that is needed
	Remove                            // a merged pack has replaced a pack, which has no readers left
	Release                           // the files that are kept for appends are to be removed
	Roll                              // only ending the open file can free room
	Snapshot                          // many decisions follow the last snapshot, or a dead file waits for a new one
	Merge                             // packs have become many and small, or half of one is dead
	kinds                             // the number of kinds

	_ = sched.MostActionKinds - kinds // does not compile if the status has no space for a kind
)

// State is all that the next action depends on.
type State struct {
	WantsActivation bool
	WantsFile       bool
	Decides         bool   // a decision is waiting for that file
	Rolling         bool   // the open file will be complete once the accepted frames are synced
	Full            bool   // the last attempt to prepare a file failed
	OpenYields      bool   // there is no room, and ending the open file gives some back
	Due             bool   // limits may be exceeded, because of a change or of the time
	Rolled          uint64 // the oldest complete file that is not sealed, 0 when none
	Dead            uint64 // the oldest sealed file without a live run, 0 when none
	Packed          uint64 // a hot file that is in a pack and may be recycled: the oldest, or an unwantedFile
	Spare           bool   // that file may also be recycled just to be reused
	Pressed         bool   // recycle that file: room is short, it has stayed long enough, or it is unwanted
	ToCut           uint64 // the oldest sealed file with live runs that are in no pack, 0 when none
	ToRecut         uint64 // a pack with no intact copy whose hot file still exists, 0 when none
	DeadPack        uint64 // the oldest pack without a live segment, 0 when none
	ToRemove        uint64 // a pack that a merge has replaced and that has no readers left, 0 when none
	ToRelease       bool   // the files that are kept for appends are to be removed
	EvictForCut     uint64 // the pack to evict if a cut finds no room, 0 when none may be evicted
	PacksFull       bool   // the last attempt to cut found no room for a pack
	// ToEvict is the pack to evict now, 0 when none. A caller asked for it, a hydration finds no room, or the pack has
	// stayed long enough.
	ToEvict    uint64
	ToMerge    uint64      // the first of the packs to merge, 0 when there are none or other work comes first
	MergeFrees bool        // that merge frees room, or the merger has not checked yet whether one does
	Moving     bool        // packs are on their way into the bucket
	Confirming bool        // a local copy is removed once the bucket has confirmed its pack
	OlderFile  uint64      // where the older of the two kept snapshots begins, 0 when there is none
	Behind     uint64      // decisions after the newer snapshot
	Folded     uint64      // the cost of folding those decisions, see catalog.Folded
	LastFile   uint64      // the file that was sealed last, 0 when none is there
	Unsaved    bool        // a sealed file may hold decisions that no snapshot has
	Rests      bool        // the pause after the last snapshot is not over, see restsFor
	SaveFrees  bool        // a file lacks room, and the next snapshot gives back room that is set aside for it
	StaleNames bool        // a snapshot may still hold names that Forget has to remove, or is damaged
	Streams    int         // live streams, which determine the cost of a snapshot
	Failed     [kinds]bool // actions that have failed since the last change
	Blocked    [kinds]bool // those of them that the journal has only blocked
	Held       bool        // another worker's running action holds room until it ends
}

// snapshotEvery is how many decisions may gather after a snapshot. A catalog with many streams is written more rarely,
// so that the cost of snapshots stays a share of the cost of the decisions.
const snapshotEvery = 1024

// mostToFold is how many decisions a closing store with this many streams may leave for the next life to fold. Folding
// one decision costs as much as some dozen streams cost in a snapshot.
func mostToFold(streams int) uint64 { return 64 + uint64(streams)/16 }

// Plan returns the next action of a worker that does the given kinds. It is a pure function: no clock, no lock, no
// disk.
//
// Prepare and Release wait for more urgent actions of other workers that may free room. If the last Prepare found no
// room, the next comes after those actions; otherwise retried appends would keep them from being done. If a decision
// needs the file, Prepare waits only for sealing, which is quick: the decision may be what makes room for the other
// actions. Release comes after those actions too, and after the roll if the open file is about to be complete, because
// both may leave more free files.
func Plan(s State, does set) Action {
	others, seals := false, false
	for a := range s.due {
		switch {
		case s.Failed[a.Kind]:
		case does.has(a.Kind) && !(others && (a.Kind == Release || a.Kind == Prepare && (seals || !s.Decides))):
			return a
		case !does.has(a.Kind):
			others, seals = others || s.mayFreeRoom(a), seals || a.Kind == Seal
		}
	}
	return Action{Kind: Sleep}
}

// due yields the pending actions, the most urgent first. It includes actions that have failed.
//
// A file is recycled once both kept snapshots begin after it. The older snapshot must serve if the newer is damaged,
// and it needs every later decision. Until then a new snapshot is due, unless the file is still being sealed: the
// snapshot would begin in that file. A snapshot also follows each sealed file, because the file holds the only copy of
// its decisions, and a damaged byte there would cost the store more than records. Files that have been cut stay until
// their room is needed, because they are cheaper to read than packs. Uploaded packs stay until another pack finds no
// room.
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
		{s.Unsaved && !s.Rests || s.StaleNames || s.SaveFrees, Action{Kind: Snapshot}},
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

// toRecycle returns the oldest file that may be recycled, or 0 if there is none.
func (s *State) toRecycle() uint64 {
	if s.Packed != 0 && s.Pressed && (s.Dead == 0 || s.Packed < s.Dead) {
		return s.Packed
	}
	return s.Dead
}

// mayFreeRoom reports whether an action that is due may give room back.
func (s *State) mayFreeRoom(a Action) bool {
	switch a.Kind {
	case Seal, Retain, Recycle, Drop, Remove, Release, Evict, Cut, Roll:
		return true
	case Snapshot:
		return s.toRecycle() != 0 || s.SaveFrees
	case Merge:
		return s.MergeFrees && s.ToCut != 0
	}
	return false
}

// everything stands for the actions of all kinds, and for the work of the journal and the mover.
const everything = ^set(0)

// MayFreeRoom reports whether a pending action of the given kinds may free room. With everything, it also counts
// actions that become due once the accepted frames are synced, or once the mover has made progress.
func MayFreeRoom(s State, does set) bool {
	if does == everything && (s.rolls() || s.cuts() && s.PacksFull && (s.Moving || s.MergeFrees) || s.Confirming) {
		return true
	}
	for a := range s.due {
		if !s.Failed[a.Kind] && does.has(a.Kind) && s.mayFreeRoom(a) {
			return true
		}
	}
	return false
}
