package peers

import (
	"context"
	"time"
)

// UnlockWithin bounds an unlock for which a peer has no bound of its own.
const UnlockWithin = 10 * time.Second

// Body is work under a lock. The token is that of Held.
type Body func(ctx context.Context, token uint64) error

// doer is a peer whose library has a call for running work under a lock.
type doer interface {
	do(ctx context.Context, name string, body Body) error
}

// Do runs body under the named locks, as a service that uses the peer would. It unlocks even if ctx has ended.
func Do(ctx context.Context, p Peer, names []string, body Body) error {
	if d, ok := p.(doer); ok && len(names) == 1 {
		return d.do(ctx, names[0], body)
	}
	held, err := p.Lock(ctx, names)
	if err != nil {
		return err
	}
	bodyErr := body(ctx, held.Token)
	if err := held.Release(ctx); err != nil {
		return err
	}
	return bodyErr
}

// Release unlocks even if ctx has ended.
func (h Held) Release(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), UnlockWithin)
	defer cancel()
	return h.Unlock(ctx)
}
