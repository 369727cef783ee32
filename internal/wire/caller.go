package wire

// CallerAnswer is who asks a server, and on which terms.
type CallerAnswer struct {
	Name string   `json:"name"`
	May  []string `json:"may"` // the rights that the caller has

	Role  string `json:"role,omitempty"`  // of this machine in a pair: leads, lapsed or follows
	Stale bool   `json:"stale,omitempty"` // this machine of a pair may be out of date

	// RetrySeconds is how long a numbered request may be repeated, and absent if the server takes no numbers.
	RetrySeconds  float64 `json:"retry_seconds,omitempty"`
	KeyAgeSeconds float64 `json:"key_age_seconds,omitempty"` // how long idempotency keys are remembered

	Refused string `json:"refused,omitempty"` // why the caller is not let in; then the fields below are left out

	MaxRecord  int64 `json:"max_record,omitempty"`      // bytes of the longest record
	MaxBatch   int64 `json:"max_batch,omitempty"`       // bytes of the largest append
	Waits      bool  `json:"waits_when_full,omitempty"` // the store wants appends to wait for room
	Incomplete bool  `json:"incomplete,omitempty"`      // damage may hide streams, or their last records

	ReadOnly string `json:"read_only,omitempty"` // why the store was opened read-only, for a caller that may append to the stream
}
