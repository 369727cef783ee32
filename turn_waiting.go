package aof

import "context"

// awaitTurn opens the store when it is this machine's turn. The caller holds the lock.
func awaitTurn(ctx context.Context, dir string, o *Options, at site) (*Store, error) {
	s := newStore(dir, o, at)
	return s, new(leading).lead(ctx, s)
}
