package load

import (
	"context"

	"example.com/redlock/test/bench/internal/peers"
)

// unopened is a peer that its one Lock opens, so that the time of the lock includes that.
type unopened struct {
	peers.Peer
	name     string
	settings peers.Settings
}

// Lock opens the peer, and locks.
func (u *unopened) Lock(ctx context.Context, names []string) (peers.Held, error) {
	p, err := peers.Open(ctx, u.name, u.settings)
	if err != nil {
		return peers.Held{}, err
	}
	u.Peer = p
	return p.Lock(ctx, names)
}

// Close closes the peer, if it could be opened.
func (u *unopened) Close() error {
	if u.Peer == nil {
		return nil
	}
	return u.Peer.Close()
}

// first takes and gives back the only lock of the process.
func (w *worker) first(ctx context.Context) report {
	ctx, cancel := context.WithTimeout(ctx, openWithin)
	defer cancel()
	r := report{Cycles: make([]int64, 1)}
	w.cycle(ctx, w.names(First, 0), 0, nil, &r)
	return r
}
