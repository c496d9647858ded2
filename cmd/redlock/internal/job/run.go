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
	"example.com/redlock/semaphore"
)

// Run acquires the lock, runs the command, and ends the lease. The error has the exit code.
func (j *Job) Run(ctx context.Context) error {
	j.Acquire.MinHold = hold.InStore(j.MinHold, j.Acquire.Mode, j.PlainKeys, j.Acquirer.Inspector.Locker.Limits())
	began := time.Now()
	lease, g, err := j.acquireUntilSignal(ctx)
	if err != nil {
		return err
	}
	j.Acquirer.Console.ShowLibraryLog()
	j.Log.Info("acquired", "name", g.Name, "token", uint64(g.Token), "owner", g.Owner, "ttl", g.TTL, "waited", time.Since(began))
	return j.runUnder(lease, g)
}

// acquire takes the lease that the Plan asks for.
func (j *Job) acquire(ctx context.Context) (lease *redlock.Lease, g environ.Grant, err error) {
	var slot *semaphore.Slot
	switch {
	case j.Slots > 0:
		slot, err = j.Acquirer.Slot(ctx, j.Name, j.Slots, j.Acquire)
	case j.Period > 0:
		lease, err = j.Acquirer.Period(ctx, j.Name, j.Period, j.Acquire)
	default:
		lease, err = j.Acquirer.Lock(ctx, j.Name, j.Acquire)
	}
	switch {
	case err != nil:
		return nil, g, err
	case slot != nil:
		g = j.grantOf(slot.Lease)
		g.Slot = &slot.Index
		return slot.Lease, g, nil
	}
	return lease, j.grantOf(lease), nil
}

// acquireUntilSignal is acquire, but a signal ends the wait, unless it is a reload.
func (j *Job) acquireUntilSignal(ctx context.Context) (lease *redlock.Lease, g environ.Grant, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		lease, g, err = j.acquire(ctx)
	}()
	for {
		select {
		case <-done:
			return lease, g, err
		case sig := <-j.Signals:
			if j.isReload(sig) {
				continue // a standby has nothing to reload, and keeps its place in the queue
			}
			cancel()
			<-done
			if err == nil {
				hold.Abandon(j.Log, lease)
			}
			return nil, environ.Grant{}, exit.Signaled(sig.(syscall.Signal))
		}
	}
}

// runUnder runs the command under the lease, and ends the lease.
func (j *Job) runUnder(lease *redlock.Lease, g environ.Grant) error {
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
		return j.failed(lease, err)
	}
	j.Log.Info("ended", "name", g.Name, "code", code)
	if err := h.Finish(); errors.Is(err, redlock.ErrLost) {
		return j.failed(lease, err) // others may have held the name while the command ran
	}
	if code != 0 {
		return j.failed(lease, exit.Error{Code: code})
	}
	return nil
}

// failed returns err, the end of a run that has failed. With RetryFailed it frees the period.
func (j *Job) failed(lease *redlock.Lease, err error) error {
	if j.RetryFailed {
		hold.Free(j.Log, lease)
	}
	return err
}

// holdOf returns the Hold that will end lease, which has just been acquired.
func (j *Job) holdOf(lease *redlock.Lease) *hold.Hold {
	return &hold.Hold{
		Lease:     lease,
		TTL:       j.Acquire.TTL,
		MinHold:   j.MinHold,
		InStore:   j.Acquire.MinHold,
		Until:     time.Now().Add(j.MinHold),
		ForPeriod: j.Period > 0,
		Signals:   j.Signals,
		IsReload:  j.isReload,
		Inspector: j.Acquirer.Inspector,
		Log:       j.Log,
	}
}
