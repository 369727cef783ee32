package journal

import "time"

// Here is Err. If there is none, it first looks whether the store is still the one of its name, and if not, makes the journal
// read-only. Whoever is about to change something outside of a round asks here.
func (j *Journal) Here() error {
	if err := j.Err(); err != nil {
		return err
	}
	if err := j.lost(); err != nil {
		j.fail(err)
	}
	return j.Err()
}

// lost says why others who open the store by its name would not meet this life.
func (j *Journal) lost() error {
	if j.cfg.Lock == nil {
		return nil
	}
	return j.cfg.Lock.Lost()
}

// displaced says at the end why the store is not the one of its name any more. It is all the same to a life that has written
// nothing.
func (j *Journal) displaced() error {
	j.mu.Lock()
	active := j.activeLocked()
	j.mu.Unlock()
	if !active || j.lost() == nil {
		return nil
	}
	return j.Here()
}

// openTakes is less than another process needs to open the store, which takes several syncs.
const openTakes = time.Millisecond

// commitHere commits a round while the store is the one of its name. It looks before anything is written: another process may
// have given the file to other records. And it looks when all is synced: whoever has opened the store before that may have
// missed these frames, and whoever does later finds them. What was seen so recently that nobody can have opened a store since is not
// looked at again.
func (j *Journal) commitHere(r *round) error {
	if j.cfg.Lock == nil {
		return j.commit(r)
	}
	if err := j.cfg.Lock.Glance(openTakes); err != nil {
		return err
	}
	if err := j.commit(r); err != nil {
		return err
	}
	if err := j.lost(); err != nil {
		return err
	}
	var last *File
	for i := range j.lead.places {
		f := j.lead.places[i].file
		if f == last {
			continue
		}
		last = f
		if h, err := f.Open(); err == nil { // it is the one that was written to
			if err := h.Glance(f.Name(), openTakes); err != nil {
				return err
			}
		}
	}
	return j.Err()
}
