package object

import "errors"

// Usable reports whether a log can keep its records in the store. It may have Limitations.
func (p Probe) Usable() bool { return p.Consistent() && !p.HidesAbsent }

// Consistent reports whether the store returns what was put last and honours the conditions of puts. A log changes no
// other store.
func (p Probe) Consistent() bool {
	return p.Write && p.Read && p.IfAbsent && p.IfMatch && p.Step != "fresh"
}

// Limitations describes what a Consistent store lacks, and the consequence for a log. It is empty for other stores.
func (p Probe) Limitations() (found []string) {
	if !p.Consistent() {
		return nil
	}
	undeleted := "deletes do not work, so the objects of dropped packs stay until they do"
	if p.Step == "delete" && p.Advice != "" {
		undeleted += " (" + p.Advice + ")"
	}
	for _, l := range []struct {
		has  bool
		text string
	}{
		{!p.Checksum, "the server does not keep checksums or accepts a wrong checksum, so each pack is read back " +
			"after its upload"},
		{!p.Delete, undeleted},
		{p.HidesAbsent, "reading an absent object is denied instead of answered with \"not found\", so a new " +
			"store cannot start and a follower cannot follow: allow s3:ListBucket for the bucket"},
		{p.CachesAbsent, "a new object was still reported as absent, so a failover or restore can miss the " +
			"newest records: turn off the caching of 404 responses in front of the bucket"},
		{p.ListFails, "listing fails, so a restore, failover or forget can fail: is s3:ListBucket allowed?"},
		{p.ListLags, "listings lag behind uploads, so a new follower or object can be noticed late"},
		{p.MatchesAbsent, "a PUT with If-Match creates an absent object, so an emptied bucket can be noticed late: " +
			"upgrade the server (MinIO: to a release after September 2025)"},
		{p.NeedsConditions, "unconditional PUTs are refused, " +
			"so an object that was deleted cannot be uploaded again until its delete marker is removed"},
		{p.RefusesEmpty, "empty objects are refused, so forget can fail: upgrade the server"},
		{p.MarksCount, marksCount},
	} {
		if l.has {
			found = append(found, l.text)
		}
	}
	return found
}

// list checks that a listing shows the object that has just been put.
func (p *prober) list() (string, error) {
	for info, err := range p.store.List(p.ctx, p.key) {
		if err != nil {
			p.found.ListFails = Refused(err)
			return "", unlessRefused(err)
		}
		if info.Key == p.key {
			return "", nil
		}
	}
	p.found.ListLags = p.found.Read
	return "", nil
}

// absent checks how the store treats a key without an object. Followers and failovers find the end of the log by
// reading such a key, and a leader notices an emptied bucket because its put with IfMatch is refused.
func (p *prober) absent() (string, error) {
	if !p.found.Consistent() {
		return "", nil
	}
	if key := p.key; !p.found.Delete {
		p.key += "-absent"
		defer func() { p.key = key }()
	}
	err := p.get()
	p.found.HidesAbsent = errors.Is(err, ErrDenied)
	if err := unlessRefused(err); err != nil {
		return "", err
	}
	err = p.put(Bytes(text()), PutOptions{IfMatch: p.version})
	if p.found.MatchesAbsent = err == nil; p.found.MatchesAbsent {
		err = p.remove()
	}
	return "", unlessRefused(err)
}

// recreate puts the deleted object again, in the remaining ways that a log uses: empty, and without a condition.
func (p *prober) recreate() (string, error) {
	if !p.found.Consistent() || !p.found.Delete {
		return "", nil
	}
	created := p.put(Bytes(nil), PutOptions{IfAbsent: true})
	if err := unlessRefused(created); err != nil {
		return "", err
	}
	read := p.get()
	if err := unlessRefused(read); err != nil {
		return "", err
	}
	exists, absent := errors.Is(created, ErrExists), errors.Is(read, ErrNotFound)
	p.found.RefusesEmpty = created != nil && !exists
	p.found.CachesAbsent = created == nil && absent
	p.found.MarksCount = p.found.MarksCount || exists && absent

	if p.found.MarksCount { // only then does a log put without a condition
		err := p.put(Bytes(text()), PutOptions{})
		p.found.NeedsConditions = errors.Is(err, ErrDenied)
		if err := unlessRefused(err); err != nil {
			return "", err
		}
	}
	return "", unlessRefused(p.remove())
}

// get requests the object and discards it.
func (p *prober) get() error {
	body, _, err := p.store.Get(p.ctx, p.key, Range{})
	if err == nil {
		_ = body.Close() // only its existence matters
	}
	return err
}

// unlessRefused returns err if the request may succeed when it is retried, and otherwise nil.
func unlessRefused(err error) error {
	if Refused(err) {
		return nil
	}
	return err
}
