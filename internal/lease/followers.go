package lease

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof/object"
)

// A waiting machine describes itself in the object followers/NAME, as one JSON object with the fields of card. The
// object only informs people: no decision depends on it.

const (
	followersPrefix = "followers/"
	maxCardBytes    = 16 << 10
	maxProblemBytes = 1 << 10
	maxFollowers    = 64 // the leader reads no more objects than this
	maxKeyName      = 128

	announceEvery = time.Minute
	requestWithin = 10 * time.Second
)

// card is the content of a follower's object.
type card struct {
	Name     string `json:"name"`
	Address  string `json:"address,omitempty"`
	BehindMs int64  `json:"behind_ms"`
	Problem  string `json:"problem,omitempty"`
	Kept     uint64 `json:"kept,omitempty"`   // rolled-back records on its disk
	Access   string `json:"access,omitempty"` // see Report
	Beat     uint64 `json:"beat"`             // differs from put to put
}

// followerKey is the key of a machine's object. Letters, digits and "-" stand for themselves, and so does "." between
// other characters. Every other byte is "_" and two hexadecimal digits. A long name is cut, and ends with its checksum.
func followerKey(name string) string {
	var key []byte
	for i, c := range []byte(name) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-',
			c == '.' && i > 0 && i < len(name)-1:
			key = append(key, c)
		default:
			key = fmt.Appendf(key, "_%02x", c)
		}
	}
	if len(key) > maxKeyName {
		key = fmt.Appendf(key[:maxKeyName], "-%016x", object.Checksum([]byte(name)))
	}
	return followersPrefix + string(key)
}

// Announcer makes a waiting machine known to the leader. It belongs to one goroutine.
type Announcer struct {
	objects object.Store
	card    card
	last    time.Time // of the last attempt, zero if there is no object to delete
	failed  bool
}

// NewAnnouncer returns an announcer that has put nothing. random must differ from life to life.
func NewAnnouncer(objects object.Store, name, address string, random uint64) *Announcer {
	return &Announcer{objects: objects, card: card{Name: name, Address: address, Beat: random >> 12}}
}

// Report is what a waiting machine tells the leader.
type Report struct {
	Behind  time.Duration
	Problem error         // why the machine could not take over; may be nil
	Access  string        // a digest of the machine's tokens; "" if that is not known
	Kept    func() uint64 // counts its rolled-back records; called only before a put
}

// Announce puts the machine's object if that is due: after a minute, or after a few seconds if the last put failed or
// Problem or Access has changed.
func (a *Announcer) Announce(ctx context.Context, r Report) error {
	var says string
	if r.Problem != nil {
		says = r.Problem.Error()
		says = says[:min(len(says), maxProblemBytes)]
	}
	pause := announceEvery
	if a.failed || (says == "") != (a.card.Problem == "") || r.Access != a.card.Access {
		pause = 5 * time.Second
	}
	if !a.last.IsZero() && time.Since(a.last) < pause {
		return nil
	}
	a.last, a.card.BehindMs, a.card.Problem = time.Now(), r.Behind.Milliseconds(), says
	a.card.Access, a.card.Kept = r.Access, r.Kept()
	a.card.Beat++
	raw, err := json.Marshal(a.card)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, requestWithin)
		defer cancel()
		err = a.put(ctx, object.Bytes(raw))
	}
	if a.failed = err != nil; a.failed {
		return fmt.Errorf("report this follower's status to the leader: %w", err)
	}
	return nil
}

// put creates or replaces the machine's object. The condition protects nothing, but a bucket policy may require one.
func (a *Announcer) put(ctx context.Context, body object.Body) error {
	key := followerKey(a.card.Name)
	info, _ := a.objects.Head(ctx, key) // if this fails for another reason than a missing object, so does the put
	_, err := a.objects.Put(ctx, key, body, object.PutOptions{IfAbsent: info.Version == "", IfMatch: info.Version})
	if !errors.Is(err, object.ErrExists) {
		return err
	}
	if _, absent := a.objects.Head(ctx, key); errors.Is(absent, object.ErrNotFound) {
		// The server takes a delete marker for an object, so neither condition can ever hold for this key.
		_, err = a.objects.Put(ctx, key, body, object.PutOptions{})
	}
	return err
}

// Failed reports whether the last put failed.
func (a *Announcer) Failed() bool { return a.failed }

// Withdraw deletes the machine's object. If that fails, the leader sees that the object no longer changes.
func (a *Announcer) Withdraw() {
	if a.last.IsZero() {
		return
	}
	a.last = time.Time{}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = a.objects.Delete(ctx, followerKey(a.card.Name))
}

// Follower is a waiting machine as the leader knows it.
type Follower struct {
	Name, Address string
	Seen          time.Duration // since its object was last found changed
	Behind        time.Duration
	Problem       string
	Kept          uint64
	AccessDiffers bool
}

// The times of a Roster.
const (
	readEvery    = time.Minute
	readAsked    = 10 * time.Second // the least pause before a read that a caller causes
	readEagerly  = 3 * time.Second  // the pause while no follower is known: in the first minute, and for a caller
	forgetsAfter = 24 * time.Hour   // an object that has not changed for so long is deleted
)

// Roster is the leader's list of waiting machines. Any goroutine may call Followers.
type Roster struct {
	objects object.Store
	access  func() string // the leader's own Report.Access
	asked   chan struct{}

	mu struct {
		sync.Mutex
		known map[string]sighting // by key; the map is replaced, never changed
	}
}

type sighting struct {
	card  card
	since time.Time
	other bool // its access differs from the leader's
}

// NewRoster returns an empty roster, which Run fills.
func NewRoster(objects object.Store, access func() string) *Roster {
	return &Roster{objects: objects, access: access, asked: make(chan struct{}, 1)}
}

func (r *Roster) known() map[string]sighting {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.known
}

// Followers returns the machines that are known, by name. It has them read again soon.
func (r *Roster) Followers() (all []Follower) {
	select {
	case r.asked <- struct{}{}:
	default:
	}
	for s := range maps.Values(r.known()) {
		c := s.card
		behind := time.Duration(c.BehindMs) * time.Millisecond
		all = append(all, Follower{c.Name, c.Address, time.Since(s.since), behind, c.Problem, c.Kept, s.other})
	}
	slices.SortFunc(all, func(a, b Follower) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Address, b.Address))
	})
	return all
}

// Run reads the objects of the followers again and again, until ctx ends. It calls troubled after each read in which
// a follower has reported a problem anew.
func (r *Roster) Run(ctx context.Context, troubled func(context.Context)) {
	for began := time.Now(); ctx.Err() == nil; {
		before := r.known()
		_ = r.read(ctx) // after a failure the list stays as it is, and Seen grows
		for key, s := range r.known() {
			if s.card.Problem != "" && s.card != before[key].card {
				troubled(ctx)
				break
			}
		}
		least := readAsked
		if len(r.known()) == 0 {
			least = readEagerly
		}
		sleep(ctx, least, nil)
		if len(r.known()) > 0 || time.Since(began) > readEvery {
			sleep(ctx, readEvery-least, r.asked)
		}
	}
}

func (r *Roster) read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestWithin)
	defer cancel()
	before, now, listed := r.known(), map[string]sighting{}, 0
	for info, err := range r.objects.List(ctx, followersPrefix) {
		if err != nil {
			return err
		}
		if listed++; listed > maxFollowers {
			break
		}
		raw, _, err := object.ReadAll(ctx, r.objects, info.Key, maxCardBytes)
		if errors.Is(err, object.ErrUnavailable) || ctx.Err() != nil {
			return err
		}
		s := sighting{since: time.Now()}
		if err != nil || json.Unmarshal(raw, &s.card) != nil || followerKey(s.card.Name) != info.Key {
			continue // the object is gone, or is not that of a follower
		}
		if before[info.Key].card == s.card {
			s = before[info.Key]
		}
		own := r.access()
		s.other = own != "" && s.card.Access != "" && s.card.Access != own
		if time.Since(s.since) < forgetsAfter || r.objects.Delete(ctx, info.Key) != nil {
			now[info.Key] = s
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.known = now
	return nil
}
