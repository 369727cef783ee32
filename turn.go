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

// Turn describes the leadership of a store that several machines share: see Options.Lease. Only the leader accepts
// appends.
//
// While the leader's lease is expired, Try calls that would change the store return a WouldBlockError with BlockLease,
// and their blocking forms wait. After a failover to another machine, they fail with ErrFenced. Close the store then
// and open it again: Open waits until this machine is the leader again.
type Turn struct {
	Lease  time.Duration // of the leader; 0 if there is none
	Leads  bool          // this store is the leader; also true without a lease
	Lapsed bool          // it is the leader, but its lease has expired and appends wait for the bucket
	Left   time.Duration // the remaining time of its lease, if it is the leader
	Lost   error         // matches ErrFenced once another machine has taken over

	Leader, Address string // of the leader (which may be this machine), if they are known

	TookOver   time.Time // when this store took over as leader; zero if it has not since Open
	From       string    // the previous leader
	HandedOver bool      // that machine had uploaded everything and released its lease

	// Stale explains why this machine may be out of date: it has been replaced, or for three leases it has neither
	// renewed its lease nor read the bucket to the end. It is nil otherwise. See also [Store.ConfirmCurrent].
	Stale error

	Behind  time.Duration // on a follower: the replication lag; it may lack records uploaded within this time
	Problem error         // on a follower: why it could not take over; on a leader: why its lease expired

	Followers []Follower // on the leader: the standby machines, sorted by name

	// Changed is closed when Leads, Lapsed, Lost or Leader changes, or the store is closed.
	Changed <-chan struct{}
}

// Follower describes a standby machine, according to the last status report that it wrote to the bucket.
type Follower struct {
	Name, Address string
	Seen          time.Duration // time since its report last changed (every minute), by the leader's clock
	Behind        time.Duration // its replication lag: see Turn.Behind
	Problem       string        // why it could not take over; "" if it could
	Kept          uint64        // rolled-back records on its disk: see [ListKept]
	AccessDiffers bool          // its Options.AccessDigest differs from the leader's
}

// Turn returns the current leadership state. It makes no request and does not wait.
func (s *Store) Turn() Turn { return s.instance().role.turn() }

func (s *writer) turn() Turn {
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
