package mover

import (
	"testing"

	"github.com/aof2/aof/internal/catalog"
)

func TestPlanMove(t *testing.T) {
	failed := func(kinds ...Kind) (f [moves]bool) {
		for _, k := range kinds {
			f[k] = true
		}
		return f
	}
	rows := []struct {
		name string
		s    State
		want Move
	}{
		{"nothing to do", State{Known: true}, Move{}},
		{"nothing to do in a bucket that is ours", State{Known: true, Claimed: true}, Move{}},
		{"it is not known what the bucket has been told", State{ToUpload: 1}, Move{Kind: Look}},
		{"that cannot be found out", State{ToUpload: 1, Failed: failed(Look)}, Move{}},
		{"the first pack: whose is the bucket", State{Known: true, ToUpload: 1}, Move{Kind: Look}},
		{"it may be taken", State{Known: true, Seen: true, ToUpload: 1}, Move{Kind: Probe}},
		{"it cannot be relied on", State{Known: true, Seen: true, Owes: true, ToUpload: 1, ToErase: 2, Failed: failed(Probe)}, Move{}},
		{"it can", State{Known: true, Seen: true, Probed: true, ToUpload: 1}, Move{Kind: Claim}},
		{"it cannot be taken", State{Known: true, Seen: true, Probed: true, ToUpload: 1, Failed: failed(Claim)}, Move{}},
		{"the bucket is somebody else's", State{Known: true, Claimed: true, Owes: true, ToUpload: 1, ToErase: 1, Fenced: true}, Move{}},
		{"a pack", State{Known: true, Claimed: true, ToUpload: 1}, Move{Kind: Upload, Pack: 1}},
		{"the bucket is told of a pack before it gets the next", State{Known: true, Claimed: true, Owes: true, ToUpload: 2}, Move{Kind: Ship}},
		{"in another life too, which takes the bucket before", State{Known: true, Seen: true, Probed: true, Owes: true}, Move{Kind: Claim}},
		{"and probes it", State{Known: true, Seen: true, Owes: true}, Move{Kind: Probe}},
		{"it cannot be told: the next pack goes on", State{Known: true, Claimed: true, Owes: true, ToUpload: 2, Failed: failed(Ship)}, Move{Kind: Upload, Pack: 2}},
		{"it cannot be told of a drop: the object stays", State{Known: true, Claimed: true, Owes: true, ToErase: 2, Failed: failed(Ship)}, Move{}},
		{"it may lack what it is to be told of: the object stays too", State{Known: true, Claimed: true, Owes: true, Lacks: true, ToErase: 2}, Move{}},
		{"it has been told of a drop", State{Known: true, Claimed: true, ToErase: 2}, Move{Kind: Erase, Pack: 2}},
		{"something goes once the bucket has shown that it is there", State{Known: true, Claimed: true, ToConfirmBucket: true, ToUpload: 3}, Move{Kind: ConfirmBucket}},
		{"it has to be taken for that", State{Known: true, Seen: true, Probed: true, ToConfirmBucket: true}, Move{Kind: Claim}},
		{"to be told of something shows it too", State{Known: true, Claimed: true, Owes: true, ToConfirmBucket: true}, Move{Kind: Ship}},
		{"it does not show it: the next pack goes on", State{Known: true, Claimed: true, ToConfirmBucket: true, ToUpload: 3, Failed: failed(ConfirmBucket)}, Move{Kind: Upload, Pack: 3}},
		{"somebody wants to know whether it is there", State{Known: true, ToVisit: true, ToConfirm: 5, Owes: true}, Move{Kind: Visit}},
		{"which needs no claim", State{Known: true, ToVisit: true}, Move{Kind: Visit}},
		{"and no answer from one that is somebody else's", State{Known: true, ToVisit: true, Fenced: true}, Move{}},
		{"a pack goes when the bucket confirms it", State{Known: true, ToConfirm: 5, Owes: true, ToUpload: 3}, Move{Kind: Confirm, Pack: 5}},
		{"whose it is has to be known", State{ToConfirm: 5}, Move{Kind: Look}},
		{"it does not answer: the next pack goes on", State{Known: true, Claimed: true, ToConfirm: 5, ToUpload: 3, Failed: failed(Confirm)}, Move{Kind: Upload, Pack: 3}},
		{"uploads come before erasing", State{Known: true, Claimed: true, ToUpload: 3, ToErase: 2}, Move{Kind: Upload, Pack: 3}},
		{"uploads fail: erasing goes on", State{Known: true, Claimed: true, ToUpload: 3, ToErase: 2, Failed: failed(Upload)}, Move{Kind: Erase, Pack: 2}},
		{"a pack is wanted here", State{Known: true, ToHydrate: 4}, Move{Kind: Hydrate, Pack: 4}},
		{"uploads come before", State{Known: true, Claimed: true, ToUpload: 3, ToHydrate: 4}, Move{Kind: Upload, Pack: 3}},
		{"the bucket is told first", State{Known: true, Claimed: true, Owes: true, ToHydrate: 4}, Move{Kind: Ship}},
		{"erasing comes before", State{Known: true, Claimed: true, ToErase: 2, ToHydrate: 4}, Move{Kind: Erase, Pack: 2}},
		{"the bucket cannot be looked at", State{ToUpload: 1, ToHydrate: 4, Failed: failed(Look)}, Move{Kind: Hydrate, Pack: 4}},
		{"nor relied on", State{Known: true, Seen: true, ToUpload: 1, ToHydrate: 4, Failed: failed(Probe)}, Move{Kind: Hydrate, Pack: 4}},
		{"nor taken", State{Known: true, Seen: true, Probed: true, ToUpload: 1, ToHydrate: 4, Failed: failed(Claim)}, Move{Kind: Hydrate, Pack: 4}},
		{"the bucket is somebody else's, and can be read", State{Fenced: true, ToUpload: 1, ToHydrate: 4}, Move{Kind: Hydrate, Pack: 4}},
		{"everything fails", State{Known: true, Claimed: true, Owes: true, ToUpload: 3, ToErase: 2, Failed: failed(Ship, Upload, Erase)}, Move{}},
	}
	for _, row := range rows {
		if got := Plan(row.s, everyMove); got != row.want {
			t.Errorf("%s: %+v, want %+v", row.name, got, row.want)
		}
	}
}

// Each of the mover's goroutines makes its own moves, and none holds up another one but where the bucket has to be taken or told before.
func TestMovesSideBySide(t *testing.T) {
	owns, uploads, hydrates := porters[0].does, porters[1].does, porters[len(porters)-1].does
	all := State{Known: true, Claimed: true, ToUpload: 1, ToErase: 2, ToHydrate: 3}
	for _, row := range []struct {
		name string
		does moveSet
		s    State
		want Move
	}{
		{"one uploads", uploads, all, Move{Kind: Upload, Pack: 1}},
		{"one erases meanwhile", owns, all, Move{Kind: Erase, Pack: 2}},
		{"one hydrates", hydrates, all, Move{Kind: Hydrate, Pack: 3}},
		{"the bucket is taken for an upload", owns, State{Known: true, Seen: true, Probed: true, ToUpload: 1}, Move{Kind: Claim}},
		{"which waits for that", uploads, State{Known: true, Seen: true, Probed: true, ToUpload: 1}, Move{}},
		{"and until the bucket was told of the last one", uploads, State{Known: true, Claimed: true, Owes: true, ToUpload: 1}, Move{}},
	} {
		if got := Plan(row.s, row.does); got != row.want {
			t.Errorf("%s: %+v, want %+v", row.name, got, row.want)
		}
	}
}

// A bucket that nothing is known of, and that needs to be told of nothing, is not even
// looked at: nobody is to wait for it.
func TestABucketThatIsNotLookedAtIsNotAtWork(t *testing.T) {
	m := bare(&Bucket{})
	if _, working := m.Outlook(catalog.New(), m.st()); working {
		t.Error("who needs room waits for a bucket that nothing is done with")
	}
}
