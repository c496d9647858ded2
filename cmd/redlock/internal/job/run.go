package job

import (
	"context"
	"errors"
	"syscall"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/hold"
	"example.com/redlock/every"
)

// Run acquires the lock, runs the command, and ends the lease. The error has the exit code.
func (j *Job) Run(ctx context.Context) error {
	j.Acquire.MinHold = hold.InStore(j.MinHold, j.Acquire.Mode, j.PlainKeys, j.Acquirer.Inspector.Locker.Limits())
	began := time.Now()
	held, err := j.acquireUntilSignal(ctx)
	if err != nil {
		return err
	}
	j.Acquirer.Console.ShowLibraryLog()
	g := held.grant
	j.Log.Info("acquired", "name", g.Name, "token", uint64(g.Token), "owner", g.Owner, "ttl", g.TTL, "waited", time.Since(began))
	return j.runUnder(ctx, held)
}

// acquired is the lease of one run.
type acquired struct {
	lease *redlock.Lease
	grant environ.Grant
	// period is nil unless the job is periodic.
	period *every.Run
}

// acquire takes the lease that the Plan asks for.
func (j *Job) acquire(ctx context.Context) (acquired, error) {
	switch {
	case j.Slots > 0:
		slot, err := j.Acquirer.Slot(ctx, j.Name, j.Slots, j.Acquire)
		if err != nil {
			return acquired{}, err
		}
		g := j.grantOf(slot.Lease)
		g.Slot = &slot.Index
		return acquired{lease: slot.Lease, grant: g}, nil
	case j.Period.Schedule != nil:
		run, err := j.Acquirer.Period(ctx, j.Name, j.Period, j.Acquire)
		if err != nil {
			return acquired{}, err
		}
		return acquired{lease: run.Lease, grant: j.grantOf(run.Lease), period: run}, nil
	}
	lease, err := j.Acquirer.Lock(ctx, j.Name, j.Acquire)
	if err != nil {
		return acquired{}, err
	}
	return acquired{lease: lease, grant: j.grantOf(lease)}, nil
}

// acquireUntilSignal is acquire, but a signal ends the wait, unless it is a reload.
func (j *Job) acquireUntilSignal(ctx context.Context) (held acquired, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		held, err = j.acquire(ctx)
	}()
	for {
		select {
		case <-done:
			return held, err
		case sig := <-j.Signals:
			if j.isReload(sig) {
				continue // a standby has nothing to reload, and keeps its place in the queue
			}
			cancel()
			<-done
			if err == nil {
				hold.Abandon(j.Log, held.lease)
			}
			return acquired{}, exit.Signaled(sig.(syscall.Signal))
		}
	}
}

// runUnder runs the command under the lease, and ends the lease.
func (j *Job) runUnder(ctx context.Context, held acquired) error {
	lease, g := held.lease, held.grant
	h := j.holdOf(lease)
	supervisor, err := j.start(lease, g, j.Signals)
	if err != nil {
		hold.Abandon(j.Log, lease)
		return err
	}
	defer supervisor.Close()
	code, err := supervisor.Wait()
	if err != nil {
		h.Release()
		return err
	}
	j.Log.Info("ended", "name", g.Name, "code", code)
	if code == 0 && held.period != nil {
		// The exit code stays 0, because a failure would invite the very retry that repeats the job.
		if err := held.period.Succeeded(ctx); err != nil {
			j.Log.Error("unrecorded", "name", g.Name, "error", err)
		}
	}
	h.Interrupted = j.Keyboard.Pressed()
	if err := h.Finish(); errors.Is(err, redlock.ErrLost) {
		j.logLateLoss(lease, err)
	}
	if code != 0 {
		return exit.Error{Code: code}
	}
	return nil
}

// holdOf returns the Hold that will end lease, which has just been acquired.
func (j *Job) holdOf(lease *redlock.Lease) *hold.Hold {
	return &hold.Hold{
		Lease:     lease,
		TTL:       j.Acquire.TTL,
		MinHold:   j.MinHold,
		InStore:   j.Acquire.MinHold,
		Until:     time.Now().Add(j.MinHold),
		ForPeriod: j.Period.Schedule != nil,
		Signals:   j.Signals,
		IsReload:  j.isReload,
		Inspector: j.Acquirer.Inspector,
		Log:       j.Log,
	}
}
