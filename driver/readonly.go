package driver

import (
	"errors"
	"sync"
	"time"

	"example.com/redlock/backend"
)

// readOnlyWatch tells a failover from a wrong address. In a planned failover the address leads to a
// replica for a moment, so a store that has worked and becomes read-only is first taken to be down.
type readOnlyWatch struct {
	connectWait time.Duration

	mu        sync.Mutex // guards the fields below
	hasWorked bool
	// since and last are the first and the latest refusal of a series. A success or a gap ends the series.
	since, last time.Time
}

// judge takes the result of a claim's request, and returns the error that counts for it.
func (w *readOnlyWatch) judge(err error) error {
	unfit, isUnfit := errors.AsType[*backend.UnfitError](err)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		w.hasWorked = true
		w.last = time.Time{}
	}
	if !w.hasWorked || !isUnfit || unfit.Reason != backend.UnfitReplica {
		return err
	}
	if time.Since(w.last) > outageMemory {
		w.since = time.Now()
	}
	w.last = time.Now()
	if time.Since(w.since) >= w.connectWait {
		return demotedError{err}.final()
	}
	return demotedError{err}
}

// demotedError is the outage of a store that has become read-only. It does not wrap the store's
// error, which would make it final.
type demotedError struct{ refusal error }

func (e demotedError) Error() string { return e.refusal.Error() }

// final returns the error once ConnectWait has passed. It matches both ErrNoQuorum and ErrUnfit.
func (e demotedError) final() error { return noQuorumError{e.refusal} }
