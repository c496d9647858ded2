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

// Do runs body under the named lock, as a service that uses the peer would. It unlocks even if ctx has ended.
func Do(ctx context.Context, p Peer, name string, body Body) error {
	if d, ok := p.(doer); ok {
		return d.do(ctx, name, body)
	}
	held, err := p.Lock(ctx, []string{name})
	if err != nil {
		return err
	}
	bodyErr := body(ctx, held.Token)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), UnlockWithin)
	defer cancel()
	if err := held.Unlock(ctx); err != nil {
		return err
	}
	return bodyErr
}
