package retention

import "fmt"

// HeldError says that records are due by their age and stay until that is confirmed.
type HeldError struct {
	Sudden, Aging Amount
	Share         float64
}

func (e *HeldError) Error() string {
	why := fmt.Sprintf("became due by age at once, more than a share of %.4g", e.Share)
	if !e.Sudden.exceeds(e.Share, e.Aging) {
		why = "are due by age in a backup, or by a clock that was in doubt"
	}
	return fmt.Sprintf("retention is held: %d of %d records, %d of %d bytes, %s: check the clock and the limits, "+
		"then confirm the trim with `aof retention run --confirm`, or with RunRetention",
		e.Sudden.Records, e.Aging.Records, e.Sudden.Bytes, e.Aging.Bytes, why)
}

// RetainError is the error of a plan in which something is held, or nil.
func (r *Plan) heldError(share float64) error {
	if !r.Held {
		return nil
	}
	return &HeldError{r.Sudden, r.Aging, share}
}

// tell is what an event says of a plan that was carried out.
func (r *Plan) tell(goes Amount) string {
	streams := map[uint32]bool{}
	for _, x := range r.Expiries {
		if !x.Held {
			streams[x.Ordinal] = true
		}
	}
	return fmt.Sprintf("%d records, %d bytes, of %d streams are beyond their limits", goes.Records, goes.Bytes, len(streams))
}
