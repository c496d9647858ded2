package driver

import (
	"errors"
	"sync"
	"time"

	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// readOnlyWatch tells a failover from a wrong address. In a planned failover the address leads to a
// replica for a moment, so a read-only store is first taken to be down.
type readOnlyWatch struct {
	connectWait time.Duration
	failFast    bool

	mu        sync.Mutex // guards the fields below
	hasWorked bool
	// since and last are the first and the latest refusal of a series. A success or a gap ends the series.
	since, last time.Time
}

// judge takes the result of a claim's request, and returns the error that counts for it.
func (w *readOnlyWatch) judge(err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		w.hasWorked = true
		w.last = time.Time{}
	}
	if !wait.IsReplica(err) || w.failFast && !w.hasWorked {
		return err
	}
	if time.Since(w.last) > outageMemory {
		w.since = time.Now()
	}
	w.last = time.Now()
	final := err
	if w.hasWorked {
		final = noQuorumError{err}
	}
	if time.Since(w.since) >= w.connectWait {
		return final
	}
	return readOnlyError{final}
}

// readOnlyError is the outage of a store that is read-only.
type readOnlyError struct {
	// final is the error once ConnectWait has passed. It matches ErrUnfit, and also ErrNoQuorum if the store has
	// worked. Wrapping it would end the retries.
	final error
}

func (e readOnlyError) Error() string { return e.final.Error() }

// settleReadOnly returns the error of a call that gives up after err. waitedOut is set if ConnectWait has passed. A
// store that has never worked needs no such proof to count as unfit.
func settleReadOnly(err error, waitedOut bool) error {
	if e, ok := errors.AsType[readOnlyError](err); ok && (waitedOut || !errors.Is(e.final, lockerr.ErrNoQuorum)) {
		return e.final
	}
	return err
}
