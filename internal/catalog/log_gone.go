package catalog

import "slices"

// extraGone is the type of the extra of a pack whose object a restore did not find. Such a pack lacks all its records.
// The value is the ranges that the pack lacked before, or empty. The next restore needs them: the object may be back.
const extraGone = 256

func isGone(x Extra) bool { return x.Type == extraGone }

// NoteGone marks all records of a pack as missing, because its object is gone. It is for a catalog that Restored has
// made.
func (l *Log) NoteGone(pack uint64) {
	p, _ := l.byID.get(pack)
	d, before := p.decision(), Extra{Type: extraGone}
	if len(d.Missing) > 0 {
		before.Value = appendRanges(nil, d.Missing)
	}
	d.Extras, d.Missing = withExtra(d.Extras, before), nil
	for _, g := range d.Segments {
		d.Missing = append(d.Missing, Range{g.Ordinal, g.First, g.Last})
	}
	l.rewrite(d)
}

// AnyGone reports whether a pack lacks its records because of NoteGone.
func (l *Log) AnyGone() bool {
	return slices.ContainsFunc(l.lacking, func(pack uint64) bool {
		p, _ := l.byID.get(pack)
		return slices.ContainsFunc(p.decision().Extras, isGone)
	})
}

// forgetGone takes back each NoteGone.
func (l *Log) forgetGone() {
	for _, pack := range l.lacking {
		p, _ := l.byID.get(pack)
		d := p.decision()
		if at := slices.IndexFunc(d.Extras, isGone); at >= 0 {
			d.Missing = (&reader{rest: d.Extras[at].Value}).ranges()
			d.Extras = slices.Delete(d.Extras, at, at+1)
			l.rewrite(d)
		}
	}
}

// rewrite replaces the stored decision of a pack. The segments have to be the same.
func (p *packs) rewrite(d Packed) {
	e, body := p.edit(d.Pack), appendPacked(nil, d)
	p.packBytes += len(body) - len(e.body)
	e.body = body
	e.setMissing(d.Missing)
	p.noteLacking(d.Pack, e.lacks)
}
