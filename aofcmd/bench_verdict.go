package aofcmd

import "fmt"

// syncSpeed says what to think of how fast a disk syncs.
type syncSpeed string

// The fastest disk that has to flush to something that lasts takes some hundred
// microseconds, one that may answer from a cache with its own power some tens; below
// that nobody has asked a disk at all.
const (
	syncBelievable syncSpeed = "believable"
	syncProtected  syncSpeed = "protected"
	syncImpossible syncSpeed = "impossible"

	protectedBelowMS  = 0.1
	impossibleBelowMS = 0.01
)

// judge says in sentences what the rows mean.
func (r *benchReport) judge() {
	raw, large := r.row("raw", 1), r.row("large", 1)
	r.Sync = judgeSync(raw.P50)
	r.Verdict = append(r.Verdict, syncSentence(r.Sync, raw.P50))
	one, many := r.row("append", 1), r.row("append", benchWriters[len(benchWriters)-1])
	r.Verdict = append(r.Verdict, oneSentence(r.Sync, one, raw), manySentence(r.Sync, many, one, large))
	scan := r.row("scan", 1)
	r.Verdict = append(r.Verdict, fmt.Sprintf("Scan: %s records/s, %s/s, mostly from memory, because it was just written.", rateText(scan.Rate), sizeText(int64(scan.ByteRate))))
}

// row finds a row; one that is not there is all zero.
func (r *benchReport) row(name string, writers int) benchRow {
	for _, row := range r.Rows {
		if row.Name == name && row.Writers == writers {
			return row
		}
	}
	return benchRow{}
}

func judgeSync(p50 float64) syncSpeed {
	switch {
	case p50 < impossibleBelowMS:
		return syncImpossible
	case p50 < protectedBelowMS:
		return syncProtected
	}
	return syncBelievable
}

func syncSentence(s syncSpeed, p50 float64) string {
	text := "The disk: a write and fsync take " + millisText(p50) + ". "
	switch s {
	case syncImpossible:
		return text + "No disk is this fast: this is memory, or a layer below aof ignores fsync. " +
			"Records reported as durable may NOT survive a power loss."
	case syncProtected:
		return text + "Only a disk with a power-loss-protected cache is this fast. Without one, " +
			"records reported as durable may not survive a power loss."
	}
	return text + "That is plausible for a disk that really flushes."
}

// oneSentence compares one writer with the raw loop.
func oneSentence(sync syncSpeed, one, raw benchRow) string {
	if one.Ops == 0 || raw.Ops == 0 {
		return "One writer: nothing finished in time; measure longer with --seconds."
	}
	share := one.Rate / raw.Rate
	text := fmt.Sprintf("One writer: %s appends/s, %s of the raw loop. ", rateText(one.Rate), percentText(share))
	switch {
	case sync == syncImpossible:
		return text + "An fsync costs almost nothing here, so this is the overhead of the log itself."
	case share >= 0.7:
		return text + "The limit is fsync; several writers, or batches, can share one."
	}
	return text + "Besides fsync, the time goes to the log itself and to allocating file space, " +
		"which a store that trims and reuses its files avoids."
}

// manySentence says what the most writers get, and what keeps them from more.
func manySentence(sync syncSpeed, many, one, large benchRow) string {
	if many.Ops == 0 || one.Ops == 0 {
		return "Many writers: nothing finished in time; measure longer with --seconds."
	}
	text := fmt.Sprintf("%d writers: %s appends/s, %s times one writer, %s records per sync. ", many.Writers, rateText(many.Rate), rateText(many.Rate/one.Rate), rateText(many.PerSync))
	switch {
	case sync == syncImpossible:
		return text + "The limit is the CPU."
	case large.ByteRate > 0 && many.ByteRate >= 0.6*large.ByteRate:
		return text + fmt.Sprintf("That is %s of the rate of large writes, so the limit is the disk's bandwidth.",
			percentText(many.ByteRate/large.ByteRate))
	case many.PerSync >= 0.6*float64(many.Writers):
		return text + "Nearly all share one fsync, which is the limit; more writers, or batches, would be faster."
	}
	return text + "They do not all share one fsync; the limit is the CPU, or waking that many writers."
}

func percentText(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }
