package peers

import (
	"context"
	"fmt"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

// rueidisPeer is rueidislock on one node, set as its documentation advises for that: one key for
// a lock, and no notice of its own writes.
type rueidisPeer struct{ locker rueidislock.Locker }

func openRueidislock(_ context.Context, s Settings) (Peer, error) {
	o, err := rueidis.ParseURL(s.Nodes[0])
	if err != nil {
		return nil, fmt.Errorf("rueidislock: %w", err)
	}
	locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: o, KeyValidity: TTL, KeyMajority: 1, NoLoopTracking: true,
		// With its default of 20 ms it gives up tries on a busy machine.
		TryNextAfter: unlockTimeout,
	})
	if err != nil {
		return nil, fmt.Errorf("rueidislock: %w", err)
	}
	return rueidisPeer{locker}, nil
}

// Lock lets ctx bound the wait only. rueidislock releases a lock when its context ends, so the
// end of a run would look like two holders.
func (p rueidisPeer) Lock(ctx context.Context, names []string) (Held, error) {
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, end)
	held, release, err := p.locker.WithContext(life, names[0])
	if !detach() && err == nil {
		release()
		err = ctx.Err()
	}
	if err != nil {
		end()
		return Held{}, err
	}
	return Held{Unlock: func(context.Context) error {
		defer end()
		lost := held.Err()
		release() // it waits for the node, but does not tell what that said
		return lost
	}}, nil
}

func (p rueidisPeer) call(ctx context.Context, names []string) error {
	_, release, err := p.locker.WithContext(ctx, names[0])
	if err == nil {
		release()
	}
	return err
}

func (p rueidisPeer) Close() error {
	p.locker.Close()
	return nil
}
