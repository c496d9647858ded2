package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/shared/wait"
)

// route chooses the member that a session connects to. It is the client's host provider and dialer.
type route struct {
	ensemble *ensemble
	lifeCtx  context.Context // the session's
	// park signals that the session has ended, and that the client has no connection any more.
	park       func()
	supervisor supervisor
	// spacing is session.linkSpacing.
	spacing func(linkSeries) time.Duration
	// lastZxid is the largest in any reply. Only the reader of the latest link changes it.
	lastZxid atomic.Int64
	// race, members, next, failures and series belong to the client's goroutine.
	race     *dialRace // for the next link
	members  []string
	next     int                   // counts the calls of Next
	failures int                   // counts the members that have failed since the last link was up
	series   map[string]linkSeries // by member

	mu   sync.Mutex // guards what follows. link.mu is taken under it.
	link *link      // the latest
	// settled is closed while the link is up, or down says why no member was reached.
	settled chan struct{}
	// refused is closed and replaced whenever there is a new refusal.
	refused chan struct{}
	up      bool
	down    error
	lastUp  time.Time
	// timeout is the one that was asked for, until a server has chosen one.
	timeout time.Duration
	// aliveUntil is the earliest time at which the session can expire.
	aliveUntil time.Time
}

// Init implements zk.HostProvider. The client has shuffled the members.
func (r *route) Init(members []string) error {
	r.members = members
	return nil
}

// Len implements zk.HostProvider.
func (r *route) Len() int { return len(r.members) }

// Next implements zk.HostProvider. If retryStart is set, the client sleeps for a second, which is
// longer than an election. So Next backs off by itself. But the client checks only during that sleep
// whether it is closed, so retryStart is set once the session has ended.
func (r *route) Next() (member string, retryStart bool) {
	if r.next > 0 && r.failures%r.Len() == 0 { // also after a success, since a member may drop every connection
		wait.Sleep(r.lifeCtx, r.backoff())
	}
	r.next++
	member = r.members[r.next%r.Len()]
	series := r.series[member]
	if delay := time.Until(series.last.Add(r.spacing(series))); delay > 0 {
		wait.Sleep(r.lifeCtx, delay)
	}
	retryStart = r.lifeCtx.Err() != nil
	if retryStart {
		r.park()
	}
	return member, retryStart
}

// backoff returns the delay before the members are tried again. It doubles at first, and in a long outage it is a
// twentieth of the outage so far, up to a second. That is less than the back-off of package driver, which comes on top.
func (r *route) backoff() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(25*time.Millisecond<<min(r.failures/r.Len(), 4), min(time.Since(r.lastUp)/20, time.Second))
}

// sleep waits for d, and returns false if ctx has ended.
// dial fails once the session has ended, so that the client cannot silently start a new session.
func (r *route) dial(_, member string, _ time.Duration) (net.Conn, error) {
	timeout := time.Second << min(r.failures/r.Len(), 2)
	if r.race == nil {
		r.race = r.ensemble.newDialRace(r.lifeCtx)
	}
	conn, err := r.race.add(member, timeout)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.failed(err)
		return nil, err
	}
	r.race = nil
	r.link = newLink(conn, timeout, r.supervisor, &r.lastZxid)
	if r.lifeCtx.Err() != nil {
		r.link.cut()
	}
	return r.link, nil
}

// Connected implements zk.HostProvider.
func (r *route) Connected() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.timeout, _ = r.link.outcome()
	r.ensemble.answered.Store(r.link.member, true)
	r.up = true
	r.failures = 0
	r.series[r.link.member] = r.series[r.link.member].with(time.Now())
	r.settle(nil)
}

// disconnected records the end of the link, and reports whether it was up.
func (r *route) disconnected() (wasUp bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	wasUp = r.up
	if wasUp {
		r.up = false
		r.lastUp = time.Now()
		r.settled = make(chan struct{})
	} else if r.lifeCtx.Err() == nil {
		_, err := r.link.outcome()
		if errors.Is(err, net.ErrClosed) {
			err = context.DeadlineExceeded
		}
		r.failed(fmt.Errorf("%s did not grant a session: %w", r.link.RemoteAddr(), cmp.Or(err, net.ErrClosed)))
	}
	return wasUp
}

// failed records that a member was not reached. mu is held.
func (r *route) failed(err error) {
	r.failures++
	if r.failures >= r.Len() {
		r.settle(r.hintAtScheme(err))
	}
}

// settle lets await return. down is why no member was reached, or nil if the link is up. mu is held.
func (r *route) settle(down error) {
	if r.down == nil {
		close(r.settled)
	}
	r.down = down
	if ignore(down, context.DeadlineExceeded) != nil {
		close(r.refused)
		r.refused = make(chan struct{})
	}
}

// nextRefusal returns a channel that is closed when every member has failed, other than by a timeout.
func (r *route) nextRefusal() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refused
}

// await waits for a link, or until every member has failed. A member that is merely slow gets a longer
// timeout the next time, so a timeout is not returned as an error.
func (r *route) await(ctx context.Context) error {
	r.mu.Lock()
	settled := r.settled
	r.mu.Unlock()
	select {
	case <-settled:
	case <-ctx.Done():
	case <-r.lifeCtx.Done():
	}
	return cmp.Or(r.lifeCtx.Err(), ctx.Err(), r.refusal())
}

// refusal returns why no member can be reached, or nil if the cause is only a timeout.
func (r *route) refusal() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return ignore(r.down, context.DeadlineExceeded)
}

// current returns the link if it is up, and otherwise nil.
func (r *route) current() *link {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.up {
		return nil
	}
	return r.link
}

// cut closes the link, even during its handshake.
func (r *route) cut() {
	r.mu.Lock()
	l := r.link
	r.mu.Unlock()
	if l != nil {
		l.cut()
	}
}

func (r *route) granted() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.timeout
}

// unreachableForLong reports whether no member has accepted the session for a long time. Its undeleted nodes
// would otherwise keep it dialling for as long as the ensemble is gone.
func (r *route) unreachableForLong() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.up && time.Since(r.lastUp) > r.timeout+time.Minute
}
