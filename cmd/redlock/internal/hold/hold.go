// Package hold ends the lease of "redlock run" once the command is over.
//
//	hold.go     enforces the rest of --min-hold, in the store or by renewal
//	release.go  releases the lease, and logs the result
package hold

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/supervise"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/wait"
)

// InStore returns how much of minHold the store is asked to keep. This process keeps the rest by
// renewing the lease.
func InStore(minHold time.Duration, mode redlock.Mode, plainKeys bool, limits redlock.Limits) time.Duration {
	switch {
	case limits.MaxKeep == 0 && !plainKeys:
		return minHold // the library refuses it
	case plainKeys, mode == redlock.Shared:
		return 0
	}
	return min(minHold, limits.MaxKeep)
}

// Hold ends the lease of a command that has run, and keeps the lock reserved for the rest of --min-hold.
type Hold struct {
	Lease *redlock.Lease
	// TTL is the TTL of Lease.
	TTL time.Duration
	// MinHold is the value of --min-hold.
	MinHold time.Duration
	// InStore is the part of MinHold that the lease was acquired with.
	InStore time.Duration
	// Until is when MinHold is over.
	Until time.Time
	// ForPeriod is true with --schedule or --every. MinHold is 0 then, but the store reserves the lock for the
	// period, even after the release.
	ForPeriod bool

	// Signals receives signals.Ending. Each ends the wait, unless IsReload is true of it.
	Signals  <-chan os.Signal
	IsReload func(os.Signal) bool
	// Interrupted is true if the user has pressed Ctrl-C. Finish then waits only if the hold depends on this process.
	Interrupted bool

	Inspector inspect.Inspector
	Log       *slog.Logger
}

func (h *Hold) left() time.Duration { return time.Until(h.Until) }

// leftInStore is how long the store enforces the hold without this process.
func (h *Hold) leftInStore() time.Duration {
	return h.left() - (h.MinHold - h.InStore)
}

// Release releases the lease without waiting. If the hold is over it ends that too, because the nodes
// may count a little longer than we do.
func (h *Hold) Release() error {
	if h.left() <= 0 && !h.ForPeriod {
		endMinHold(h.Log, h.Lease)
	}
	return release(h.Log, h.Lease)
}

// Finish waits until the hold is over. ErrLost means that the release has found the lease gone.
func (h *Hold) Finish() error {
	switch {
	case h.left() <= 0 || !supervise.Lasts(h.Lease):
		return h.Release()
	case h.InStore == h.MinHold:
		return h.finishInStore()
	}
	return h.finishUnderLease()
}

// finishUnderLease enforces the hold by renewing the lease. After a signal the lease ends with its TTL.
func (h *Hold) finishUnderLease() error {
	if h.wait(h.Lease.Context()) != waitSignaled {
		return h.Release()
	}
	remaining := max(time.Until(h.Lease.Deadline()), h.leftInStore(), 0)
	if _, err := h.Lease.Handle(); err != nil {
		return h.Release() // the lease was lost just now
	}
	h.Log.Info("left", "name", h.Lease.Name(), "remaining", remaining)
	return nil
}

// finishInStore releases the lease first, which shows others that the command has ended. The store enforces the hold.
func (h *Hold) finishInStore() error {
	if err := callAndWarn(h.Log, h.Lease.Name(), h.Lease.Release); errors.Is(err, redlock.ErrLost) {
		return err
	}
	log := h.Log.With("name", h.Lease.Name())
	log.Info("kept", "kept_until", ui.TimeText(h.Until))
	kept, end := context.WithCancelCause(context.Background())
	defer end(nil)
	go func() { end(h.watch(kept)) }()
	result := waitSignaled
	if !h.Interrupted {
		result = h.wait(kept)
	}
	switch result {
	case waitSignaled:
		log.Info("left", "remaining", max(h.left(), 0))
	case waitLost:
		log.Warn("lost", "error", context.Cause(kept))
	case waitOver:
		if err := callAndWarn(h.Log, h.Lease.Name(), h.Lease.EndMinHold); err == nil {
			log.Info("released")
		}
	}
	return nil
}

// waitResult is why the wait for a hold has ended.
type waitResult int

const (
	waitOver     waitResult = iota // the time is over
	waitLost                       // the hold was broken or lost
	waitSignaled                   // a signal has asked this process to end
)

// wait waits until the hold is over, kept ends, or a signal asks this process to end.
func (h *Hold) wait(kept context.Context) waitResult {
	over := time.After(h.left())
	for {
		select {
		case sig := <-h.Signals:
			if signals.IsEnding(sig) && !h.IsReload(sig) {
				return waitSignaled
			}
		case <-over:
			return waitOver
		case <-kept.Done():
			return waitLost
		}
	}
}

// headStart is how much earlier than this process the nodes may have begun to count. A lock that is free this close
// to the end of the hold is not reported as lost.
const headStart = 2 * time.Second

var errNotKept = fmt.Errorf("%w: the minimum hold was broken, or the store has lost it", redlock.ErrLost)

// watch returns when the nodes no longer have the hold, or when ctx ends. It asks as often as the lease was renewed.
// Nodes that cannot tell do not end the hold.
func (h *Hold) watch(ctx context.Context) error {
	var before redlock.Status
	for {
		if !wait.Sleep(ctx, h.TTL/3) {
			return ctx.Err()
		}
		st, err := h.Inspector.Lock(ctx, h.Lease.Name())
		if err == nil && holdIsGone(h.Lease.Token(), before, st.Status) && !st.Unknown() && h.left() > headStart {
			return errNotKept
		}
		before = st.Status
	}
}

// holdIsGone reports whether two inspections in a row show that the hold has ended. A caller that is
// being refused has keys for a moment, which hide the hold. So another holder counts only if it is
// seen twice.
func holdIsGone(ours fence.Token, before, now redlock.Status) bool {
	if !now.Held {
		return !now.Partial
	}
	return before.Held && now.Token > ours && now.Token == before.Token
}
