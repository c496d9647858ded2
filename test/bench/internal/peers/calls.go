package peers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/once"
	"example.com/redlock/semaphore"
)

// Call locks free names, does no work, and unlocks them, all under ctx. It is written as a user of the
// library would write it, so it adds no context, timer or goroutine. Only CallDoAll uses more than the first name.
type Call func(ctx context.Context, names []string) error

// The kinds of Call. Locks other than redlock have only CallDo, which stands for their usual lock and unlock.
const (
	CallAcquire   = "acquire"
	CallDo        = "do"
	CallTryDo     = "try-do"
	CallDoAll     = "do-all"
	CallShared    = "shared"
	CallSemaphore = "semaphore"
	CallOnce      = "once"
	CallEvery     = "every"
)

// CallKinds lists them all.
func CallKinds() []string { return slices.Sorted(maps.Keys(redlockCalls)) }

// caller is a peer whose Lock does more than its library needs for a Call.
type caller interface {
	call(ctx context.Context, names []string) error
}

// CallOf returns one of the calls of a peer.
func CallOf(p Peer, kind string) Call {
	switch p := p.(type) {
	case interface{ callOf(kind string) Call }:
		return p.callOf(kind)
	case caller:
		return p.call
	}
	return func(ctx context.Context, names []string) error {
		held, err := p.Lock(ctx, names)
		if err != nil {
			return err
		}
		return held.Unlock(ctx)
	}
}

func (p redlockPeer) callOf(kind string) Call {
	call := redlockCalls[kind]
	return func(ctx context.Context, names []string) error { return call(ctx, p.lk, names) }
}

// redlockCalls follow the manual.
var redlockCalls = map[string]func(context.Context, *redlock.Locker, []string) error{
	CallAcquire: func(ctx context.Context, lk *redlock.Locker, names []string) error {
		l, err := lk.Acquire(ctx, names[0], nil)
		if err != nil {
			return err
		}
		return l.Release(ctx)
	},
	CallDo: func(ctx context.Context, lk *redlock.Locker, names []string) error {
		return lk.Do(ctx, names[0], nil, noWork)
	},
	CallTryDo: func(ctx context.Context, lk *redlock.Locker, names []string) error {
		return mustRun(lk.TryDo(ctx, names[0], nil, noWork))
	},
	CallDoAll: func(ctx context.Context, lk *redlock.Locker, names []string) error {
		return lk.DoAll(ctx, names, nil, noWork)
	},
	CallShared: func(ctx context.Context, lk *redlock.Locker, names []string) error {
		return lk.Do(ctx, names[0], &redlock.AcquireOptions{Mode: redlock.Shared}, noWork)
	},
	CallSemaphore: func(ctx context.Context, lk *redlock.Locker, names []string) error {
		s, err := semaphore.New(lk, names[0], 3)
		if err != nil {
			return err
		}
		return s.Do(ctx, nil, noWork)
	},
	CallOnce: func(ctx context.Context, lk *redlock.Locker, names []string) error {
		miss := func(context.Context) (bool, bool, error) { return false, false, nil }
		load := func(context.Context, *redlock.Lease) (bool, error) { return true, nil }
		return mustRun(once.Get(ctx, lk, names[0], nil, miss, load))
	},
	CallEvery: func(ctx context.Context, lk *redlock.Locker, names []string) error {
		name := names[0] + "/" + strconv.FormatInt(jobs.Add(1), 10) // a job runs only once in its period
		return mustRun(every.DoSchedule(ctx, lk, name, every.Interval(time.Hour), nil, noWork))
	},
}

// jobs counts the scheduled jobs of this process.
var jobs atomic.Int64

func noWork[T any](context.Context, T) error { return nil }

// mustRun makes a skip an error, because it would count as a fast call.
func mustRun(ran bool, err error) error {
	if err == nil && !ran {
		return errors.New("the work was skipped")
	}
	return err
}
