// Package elect chooses one leader among many processes.
//
// The leader holds a lock, and the other candidates wait in the lock's queue. There is therefore one
// leader at a time, under the conditions in docs/promises.md. Each term of leadership has a larger
// fencing token than the previous term. Candidates stay in the election after lost leases and outages.
//
// A process that is not a candidate can find the leader with [redlock.Locker.Inspect].
package elect

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/random"
	"example.com/redlock/internal/shared/wait"
)

// ErrSteppedDown is the context.Cause of a term that was ended by StepDown.
var ErrSteppedDown = errors.New("stepped down")

// Options configures a candidate. The zero value or nil selects the defaults. The callbacks are called
// from Run's goroutine, and must not block.
type Options struct {
	// TTL is how long a crashed leader blocks its successor. The default is the Locker's TTL.
	TTL time.Duration
	// Owner identifies this candidate to the others, for example by its address. It may have up to 128
	// bytes of printable UTF-8. The default is the Locker's owner, normally user@host:pid.
	//
	// Give each candidate of an election its own label, even within one process. Candidates with equal
	// labels still lead one at a time, but Candidate.Leader returns "" on those that wait while one leads.
	Owner string
	// OnLeader is called when the result of Candidate.Leader changes, including to "". The end of this
	// candidate's own term is reported only after the work function has returned.
	OnLeader func(owner string)
	// OnError is called for each error that Run recovers from: an outage, a lost lease, a refused login,
	// or an error that the work function returned after its term ended. With redlock.Options.FailFast, it
	// is called up to four times a second during an outage or quarantine. If OnError is nil, refused
	// logins are logged to slog.Default().
	OnError func(error)
	// OnWait is called while the candidate waits, as redlock.AcquireOptions.OnWait is.
	OnWait func(redlock.Wait)
}

// Candidate takes part in the election for one lock. It is safe for concurrent use.
type Candidate struct {
	locker  *redlock.Locker
	name    string
	options Options

	// sawLeader is set once this Run has led or seen a leader. Only Run's goroutine uses it.
	sawLeader bool
	// refusals counts the campaigns that have met ErrNotPermitted since a leader was last seen. Only Run's goroutine
	// uses it.
	refusals int

	mu      sync.Mutex // guards what follows
	running bool
	leader  string
	// term is nil unless the work function is running.
	term *term
}

// term is one uninterrupted period of leadership.
type term struct {
	// ctx is the context that is passed to the work function.
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// isActive reports whether the leader may still act.
func (t *term) isActive() bool { return t.ctx.Err() == nil }

// endedByRelease reports whether the work function has released the lease while the term was active.
func (t *term) endedByRelease() bool { return errors.Is(context.Cause(t.ctx), redlock.ErrReleased) }

// isContextError reports whether err is the error or the cause of the term's cancelled context. It may be wrapped,
// but not joined with any other error.
func (t *term) isContextError(err error) bool {
	cause := context.Cause(t.ctx)
	if cause == nil || !errors.Is(err, t.ctx.Err()) && !errors.Is(err, cause) {
		return false
	}
	for ; err != nil && !errors.Is(cause, err); err = errors.Unwrap(err) { // the cause may itself be a joined error
		switch joined := err.(type) {
		case *redlock.QuorumError:
			return true // one cancelled call, whose other reasons only say what it was waiting for
		case interface{ Unwrap() []error }:
			return !slices.ContainsFunc(joined.Unwrap(), func(part error) bool { return !t.isContextError(part) })
		}
	}
	return true
}

// New returns a candidate for the named lock without contacting the store. Run validates name and o.
func New(lk *redlock.Locker, name string, o *Options) *Candidate {
	c := &Candidate{locker: lk, name: name}
	if o != nil {
		c.options = *o
	}
	return c
}

// Run joins the election and calls work each time this candidate becomes the leader. The context
// passed to work is cancelled when the term ends, before another candidate can lead, and context.Cause
// gives the reason. The function must then return. Only afterwards does Run release the lock and
// rejoin the queue. A lease that was lost cannot be renewed meanwhile, so a slow return may then
// overlap with the next leader.
//
// Run leaves the election and returns in three cases:
//   - When ctx ends, Run returns ctx.Err(), joined with any other error from work, or with the
//     ErrNoQuorum of an outage in which its deadline has passed.
//   - When work returns during its term, or after it has released the lease itself, Run returns
//     work's error, as redlock.Locker.Do does. However, ErrLost and fence.ErrStale from work only end the term.
//   - When retrying cannot help, Run returns ErrBadOption, ErrClosed, ErrNested, ErrUnsupported,
//     ErrMismatch or ErrForeignKey. It also returns ErrNotPermitted and ErrUnfit, but only if it has
//     not yet led or seen a leader. It always retries if a node is a replica or evicts keys.
//
// After its term has ended, work may return its context's error or cause, also wrapped, and that is not
// reported, except as redlock.ErrReleased if work has released the lease itself. If work joins another
// error to it, for example with errors.Join, the whole error is passed to Options.OnError, or returned
// if ctx has ended.
//
// Run returns ErrBadOption if work is nil or the candidate is already running.
func (c *Candidate) Run(ctx context.Context, work func(ctx context.Context, l *redlock.Lease) error) error {
	if work == nil {
		return lockerr.BadOption("the work function of the candidate for %q is nil", c.name)
	}
	if !c.setRunning(true) {
		return lockerr.BadOption("the candidate for %q is already running", c.name)
	}
	defer c.setRunning(false)
	c.sawLeader = false
	for ctx.Err() == nil {
		again, err := c.campaign(ctx, work)
		switch {
		case ctx.Err() != nil && errors.Is(err, ctx.Err()):
			return err
		case ctx.Err() != nil && err != nil:
			return oneline.Join(ctx.Err(), err)
		case !again:
			return err
		case err != nil:
			c.backOffAfter(ctx, err)
		}
	}
	return ctx.Err()
}

// campaign waits for the lock and serves one term. It reports whether Run should campaign again,
// provided that ctx is not done.
func (c *Candidate) campaign(ctx context.Context, work func(context.Context, *redlock.Lease) error) (again bool, err error) {
	defer c.setLeader("")
	lease, err := c.awaitTerm(ctx)
	timedOutInOutage := errors.Is(err, context.DeadlineExceeded) && errors.Is(err, redlock.ErrNoQuorum)
	if ctx.Err() != nil && err != nil && !timedOutInOutage {
		return true, nil // Run returns ctx.Err(), and err adds nothing to it
	}
	if err != nil {
		return false, err
	}
	c.markLeaderSeen()
	finished := false
	err = lease.Do(ctx, func(held context.Context, _ *redlock.Lease) error {
		t := c.beginTerm(held)
		defer c.endTerm(t)
		c.setLeader(lease.Owner())
		err := work(t.ctx, lease)
		released := t.endedByRelease()
		finished = (t.isActive() || released) && !isLoss(err)
		switch {
		case !t.isContextError(err):
			return err
		case released: // work has failed, but context.Canceled would look like the end of Run's context
			return redlock.ErrReleased
		}
		return nil
	})
	return !finished, err
}

// awaitTerm waits for the lock, and retries until an error is final or ctx is done. The Observer sees a single wait,
// because a standby that outlasts an outage has not failed.
func (c *Candidate) awaitTerm(ctx context.Context) (*redlock.Lease, error) {
	o := &redlock.AcquireOptions{TTL: c.options.TTL, Owner: c.options.Owner, OnWait: c.follow}
	return hidden.ComposeAfter(c.locker, 0, c.name, o, func(acquire hidden.AcquireFunc) (*redlock.Lease, error) {
		for {
			lease, err := acquire(ctx, c.name, o)
			if err == nil || ctx.Err() != nil || c.isFinal(err) {
				return lease, err
			}
			c.setLeader("")
			if c.backOffAfter(ctx, err); ctx.Err() != nil {
				return nil, ctx.Err()
			}
		}
	})
}

// isLoss reports whether an error from the work function means that another candidate may be the leader by now.
func isLoss(err error) bool {
	return errors.Is(err, redlock.ErrLost) || errors.Is(err, fence.ErrStale)
}

// follow is the OnWait callback of a campaign. It records the lock's holder as the leader.
func (c *Candidate) follow(w redlock.Wait) {
	if errors.Is(w.Err, redlock.ErrHeld) {
		c.markLeaderSeen()
	}
	// A waiting candidate does not lead. A lease with its label is usually left from an earlier term or process.
	if w.Kept || w.Owner == cmp.Or(c.options.Owner, hidden.OwnerLabel(c.locker)) {
		c.setLeader("")
	} else {
		c.setLeader(w.Owner)
	}
	if c.options.OnWait != nil {
		c.options.OnWait(w)
	}
}

// markLeaderSeen records that the store has reported a leader, which may be this candidate.
func (c *Candidate) markLeaderSeen() {
	c.sawLeader = true
	c.refusals = 0
}

// finalErrors can only be fixed by changing the program or its configuration.
var finalErrors = []error{
	redlock.ErrBadOption, redlock.ErrClosed, redlock.ErrNested, redlock.ErrUnsupported,
	redlock.ErrMismatch, redlock.ErrForeignKey,
}

// isFinal reports whether an error from Acquire is permanent, so that Run should not retry.
func (c *Candidate) isFinal(err error) bool {
	if slices.ContainsFunc(finalErrors, func(final error) bool { return errors.Is(err, final) }) {
		return true
	}
	if c.sawLeader {
		// The store and the credentials have worked before, so an operator will probably repair them. If all
		// candidates gave up in the meantime, there would be no leader after the repair.
		return false
	}
	if errors.Is(err, redlock.ErrNotPermitted) {
		return true
	}
	if unfit, ok := errors.AsType[*redlock.UnfitError](err); ok {
		// Failovers and evictions are temporary.
		if unfit.Reason == redlock.UnfitReplica || unfit.Reason == redlock.UnfitEviction {
			return false
		}
	}
	return errors.Is(err, redlock.ErrUnfit)
}

// minBackoff is the minimum delay between a failure and the next campaign. Jitter makes the delay up to
// twice as long, so that the candidates do not all retry at the same moment.
const minBackoff = 250 * time.Millisecond

// minRefusedBackoff replaces minBackoff after ErrNotPermitted, and doubles with each refusal up to
// wait.MaxLastingBackoff. It is longer because each attempt may make the server hash a password and write a log line.
const minRefusedBackoff = time.Second

// backOffAfter reports err, and waits before the next campaign.
func (c *Candidate) backOffAfter(ctx context.Context, err error) {
	refused := errors.Is(err, redlock.ErrNotPermitted)
	switch {
	case c.options.OnError != nil:
		c.options.OnError(err)
	case refused && c.refusals == 0: // unlike an outage, this may last until an operator fixes it
		slog.Error("redlock: the store denied access to this candidate; retrying", "name", c.name, "err", err)
	}
	backoff := minBackoff
	if refused {
		backoff = wait.Backoff(c.refusals, minRefusedBackoff, wait.MaxLastingBackoff)
		c.refusals++
	}
	wait.Sleep(ctx, backoff+random.N(backoff))
}

// StepDown cancels the current term's context with ErrSteppedDown and returns immediately. Once the
// work function returns, the next candidate leads and this candidate joins the end of the queue. A
// sole candidate therefore leads again at once. StepDown does nothing if this candidate is not the
// leader.
func (c *Candidate) StepDown() {
	if t := c.currentTerm(); t != nil {
		t.cancel(ErrSteppedDown)
	}
}

// IsLeader reports whether this candidate is the leader, without contacting the store. The answer may
// be outdated a moment later, so do work that requires leadership inside Run.
func (c *Candidate) IsLeader() bool {
	t := c.currentTerm()
	return t != nil && t.isActive()
}

// Leader returns the owner label of the last known leader, without contacting the store. It returns ""
// outside Run, during an outage and between two leaders. A waiting candidate learns of a new leader
// within two seconds, or three on a crowded PostgreSQL server. With 64 or more candidates on etcd or
// ZooKeeper, that takes up to a third of the TTL. A leader that has crashed is reported until its lease expires.
//
// Leader returns this candidate's own label only while this candidate leads. If another holder has the
// same label, such as the lease that this process left behind before a restart, Leader returns "".
func (c *Candidate) Leader() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.term != nil && !c.term.isActive() {
		return ""
	}
	return c.leader
}

// setLeader records the leader, and calls OnLeader if the leader has changed.
func (c *Candidate) setLeader(owner string) {
	c.mu.Lock()
	changed := owner != c.leader
	c.leader = owner
	c.mu.Unlock()
	if changed && c.options.OnLeader != nil {
		c.options.OnLeader(owner)
	}
}

// setRunning sets c.running, and reports whether its value changed.
func (c *Candidate) setRunning(running bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed := running != c.running
	c.running = running
	return changed
}

func (c *Candidate) beginTerm(ctx context.Context) *term {
	ctx, cancel := context.WithCancelCause(ctx)
	t := &term{ctx: hidden.WatchLeases(ctx), cancel: cancel}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.term = t
	return t
}

// endTerm runs before the lease is released, so that this candidate and its successor never both appear
// to be the leader.
func (c *Candidate) endTerm(t *term) {
	t.cancel(redlock.ErrReleased)
	c.mu.Lock()
	c.term = nil
	c.mu.Unlock()
	c.setLeader("")
}

func (c *Candidate) currentTerm() *term {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.term
}
