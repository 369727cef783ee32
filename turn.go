package aof

import (
	"cmp"
	"os"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/aof2/aof/internal/lease"
	"github.com/aof2/aof/internal/tier/cold"
)

// Turn says which machine takes the appends of a store that several machines share: see Options.Lease.
//
// While the leader's lease has run out, Try calls that would change the store return WouldBlock(BlockLease), and their
// twins wait. Once another machine has taken over, they fail with ErrFenced. Then close the store and open it again:
// Open waits for the next turn.
type Turn struct {
	Lease  time.Duration // of the leader; 0 if there is none
	Leads  bool          // this store has the turn; also true without a lease
	Lapsed bool          // it leads, its lease has run out, and appends wait for the bucket
	Left   time.Duration // of its lease, if it leads
	Lost   error         // is ErrFenced once another machine has taken over

	Leader, Address string // of the leader, as far as they are known; this machine's if it leads

	TookOver   time.Time // when this life took over; zero if it did not
	From       string    // the machine that it took over from
	HandedOver bool      // that machine had uploaded everything and given its lease back

	// Stale says why this machine may be out of date: it has been replaced, or for three leases it has neither renewed
	// its lease nor read the bucket to the end. It is nil otherwise. See also [Store.ConfirmCurrent].
	Stale error

	Behind  time.Duration // on a follower: since when it may lack records that the bucket has
	Problem error         // on a follower: why it could not take over; on a leader: why its lease has run out

	Followers []Follower // on the leader: the machines that wait for their turn, by name

	// Changed is closed when Leads, Lapsed, Lost or Leader changes, or the store is closed.
	Changed <-chan struct{}
}

// Follower is a machine that waits for its turn, as it last described itself in the bucket.
type Follower struct {
	Name, Address string
	Seen          time.Duration // how long ago its description last changed, by the leader's clock; it does each minute
	Behind        time.Duration // as in its own Turn
	Problem       string        // why it could not take over; "" if it could
	Kept          uint64        // rolled-back records on its disk: see [ListKept]
	AccessDiffers bool          // its Options.AccessDigest differs from the leader's
}

// Turn says whether it is this machine's turn. It makes no request and does not wait.
func (s *Store) Turn() Turn {
	if s = present(s); s.follower != nil {
		return s.follower.turn()
	}
	if s.leading == nil {
		return Turn{Leads: true, Changed: s.fetches.ended}
	}
	return s.leading.turn()
}

// fillLease checks the options of a lease, and sets their defaults.
func (o *Options) fillLease() error {
	switch d := o.Lease; {
	case d == 0:
		return nil
	case d < time.Millisecond:
		return invalidf("Lease is %d nanoseconds: a time.Duration without a unit is nanoseconds; write %d*time.Second", d, d)
	case d < lease.Shortest || d > lease.Longest:
		return invalidf("Lease %v is outside %v..%v; 15s suits most buckets", d, lease.Shortest, lease.Longest)
	case o.Cold == nil || o.HotOnly:
		return invalidf("Lease is %v, and there is no bucket to hold it in; set Cold, and leave out HotOnly", d)
	}
	if o.Name == "" {
		host, _ := os.Hostname()
		o.Name = cmp.Or(host, "unknown host")
	}
	for _, f := range [][2]string{{"Name", o.Name}, {"Address", o.Address}} {
		if text := f[1]; len(text) > cold.MaxLeaseText || !utf8.ValidString(text) ||
			strings.ContainsFunc(text, unicode.IsControl) {
			return invalidf("%s %.80q is not one line of at most %d bytes of UTF-8", f[0], text, cold.MaxLeaseText)
		}
	}
	o.Lease, o.UploadEvery = o.Lease.Truncate(time.Millisecond), cmp.Or(o.UploadEvery, time.Second)
	return nil
}

// lease is the lease as it stands in the head of the bucket.
func (o *Options) lease() cold.Lease {
	return cold.Lease{Length: o.Lease, Name: o.Name, Address: o.Address}
}

// accessDigest is the result of AccessDigest, "" if there is none.
func (o *Options) accessDigest() string {
	if o.AccessDigest == nil {
		return ""
	}
	return o.AccessDigest()
}
