//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/signals"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/fence"
	"golang.org/x/sys/unix"
)

// holdInStore is how much of --min-hold the store is asked to keep.
func (p plan) holdInStore(c config.Config, limits redlock.Limits) time.Duration {
	switch {
	case limits.MaxKeep == 0 && !c.PlainKeys:
		return p.minHold // the library refuses it
	case c.PlainKeys, p.acquire.Mode == redlock.Shared:
		return 0
	}
	return min(p.minHold, limits.MaxKeep)
}

// hold ends the lease of a command that has run, and sees to the rest of --min-hold.
type hold struct {
	app     *app
	locker  *redlock.Locker
	lease   *redlock.Lease
	plan    plan
	until   time.Time
	signals <-chan os.Signal
}

func (h *hold) left() time.Duration { return time.Until(h.until) }

// leftInStore is how long the store keeps the name without this process.
func (h *hold) leftInStore() time.Duration {
	return h.left() - (h.plan.minHold - h.plan.acquire.MinHold)
}

// release gives the lease back. It also ends a hold that is over, because the nodes may count
// a little longer than we do.
func (h *hold) release() error {
	if h.left() <= 0 {
		h.app.giveBack(h.plan.name, h.lease.EndMinHold)
	}
	return h.app.release(h.lease)
}

// finish waits until the hold is over. ErrLost means that the lease did not outlast the command.
func (h *hold) finish() error {
	switch {
	case h.left() <= 0 || !lasts(h.lease):
		return h.release()
	case h.plan.acquire.MinHold == h.plan.minHold:
		return h.finishInStore()
	}
	h.finishUnderLease()
	return nil
}

// finishUnderLease keeps the name by renewal. After a signal the lease ends with its TTL.
func (h *hold) finishUnderLease() {
	if h.wait(h.lease.Context()) != holdLeft {
		h.release()
		return
	}
	remaining := max(time.Until(h.lease.Deadline()), h.leftInStore(), 0)
	if _, err := h.lease.Handle(); err == nil {
		h.app.log.Info("left", "name", h.plan.name, "remaining", remaining)
	}
}

// finishInStore gives the lease back first. That tells others that the command has ended.
func (h *hold) finishInStore() error {
	if err := h.app.giveBack(h.plan.name, h.lease.Release); errors.Is(err, redlock.ErrLost) {
		return err
	}
	log := h.app.log.With("name", h.plan.name)
	log.Info("kept", "kept_until", ui.TimeText(h.until))
	kept, end := context.WithCancelCause(context.Background())
	defer end(nil)
	go func() { end(h.watch(kept)) }()
	switch h.wait(kept) {
	case holdLeft:
		log.Info("left", "remaining", max(h.left(), 0))
	case holdOver:
		if h.app.giveBack(h.plan.name, h.lease.EndMinHold) == nil {
			log.Info("released")
		}
	}
	return nil
}

// holdEnd is why the wait for a hold has ended.
type holdEnd int

const (
	holdOver holdEnd = iota
	holdLost
	holdLeft // at a signal
)

// wait waits until the hold is over, kept ends, or a signal comes that would end us.
func (h *hold) wait(kept context.Context) holdEnd {
	signal.Reset(unix.SIGTSTP) // there is only us to stop
	over := time.After(h.left())
	for {
		select {
		case sig := <-h.signals:
			if slices.Contains(signals.Ending, sig) && !h.plan.isReload(sig) {
				return holdLeft
			}
		case <-over:
			return holdOver
		case <-kept.Done():
			h.app.log.Warn("lost", "name", h.plan.name, "error", context.Cause(kept))
			return holdLost
		}
	}
}

// headStart is how much earlier than we the nodes may have begun to count. A name that is free
// so near the end of the hold is no loss.
const headStart = 2 * time.Second

var errNotKept = fmt.Errorf("%w: the name was broken, or the nodes have lost it", redlock.ErrLost)

// watch returns when the nodes keep the name no longer, or ctx ends. It asks as often as the
// lease was renewed. Nodes that cannot tell end no hold.
func (h *hold) watch(ctx context.Context) error {
	var before redlock.Status
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(h.plan.acquire.TTL / 3):
		}
		st, err := h.app.inspector(h.locker).Lock(ctx, h.plan.name)
		if err == nil && holdIsGone(h.lease.Token(), before, st.Status) && !st.Unknown(h.app.used.Quorum) && h.left() > headStart {
			return errNotKept
		}
		before = st.Status
	}
}

// holdIsGone judges two looks in a row. A caller that is being refused has keys for a moment,
// which hide the hold. So another holder counts only if it is seen twice.
func holdIsGone(ours fence.Token, before, now redlock.Status) bool {
	if !now.Held {
		return !now.Partial
	}
	return before.Held && now.Token > ours && now.Token == before.Token
}
