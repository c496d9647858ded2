package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// route leads a session from member to member. It is the client's host provider and dialer.
type route struct {
	ensemble *ensemble
	life     context.Context // the session's
	// park tells that the session has ended, and that the client has no connection any more.
	park func()
	// members, next and failures belong to the client's goroutine.
	members        []string
	next, failures int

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
	// safe is until when the session is known to live.
	safe time.Time
}

// Init implements zk.HostProvider. The client has shuffled the members.
func (r *route) Init(members []string) error {
	r.members = members
	return nil
}

// Len implements zk.HostProvider.
func (r *route) Len() int { return len(r.members) }

// Next implements zk.HostProvider. The client would rest for a second after each round, which is
// longer than an election. It looks whether it is closed only in that rest.
func (r *route) Next() (member string, rest bool) {
	if r.next > 0 && r.failures%r.Len() == 0 { // also after a link, since a member may end each at once
		sleep(r.life, 25*time.Millisecond<<min(r.failures/r.Len(), 4))
	}
	if rest = r.life.Err() != nil; rest {
		r.park()
	}
	r.next++
	return r.members[r.next%r.Len()], rest
}

// sleep reports whether d was over before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// dial fails once the session has ended, so that the client cannot begin another one unnoticed.
func (r *route) dial(_, member string, _ time.Duration) (net.Conn, error) {
	patience := time.Second << min(r.failures/r.Len(), 2)
	ctx, cancel := context.WithTimeout(r.life, patience)
	defer cancel()
	conn, err := r.ensemble.connect(ctx, member)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.failed(err)
		return nil, err
	}
	if r.link = newLink(conn, member, patience); r.life.Err() != nil {
		r.link.cut()
	}
	return r.link, nil
}

// Connected implements zk.HostProvider.
func (r *route) Connected() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.timeout, _ = r.link.outcome()
	r.up, r.failures = true, 0
	r.settle(nil)
}

// disconnected notes the end of the link, and reports whether it was up.
func (r *route) disconnected() (wasUp bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if wasUp = r.up; wasUp {
		r.up, r.lastUp, r.settled = false, time.Now(), make(chan struct{})
	} else if r.life.Err() == nil {
		_, err := r.link.outcome()
		if errors.Is(err, net.ErrClosed) {
			err = context.DeadlineExceeded
		}
		r.failed(fmt.Errorf("%s gives no session: %w", r.link.RemoteAddr(), cmp.Or(err, net.ErrClosed)))
	}
	return wasUp
}

// failed notes that a member was not reached. mu is held.
func (r *route) failed(err error) {
	if r.failures++; r.failures >= r.Len() {
		r.settle(err)
	}
}

func (r *route) settle(down error) {
	if r.down == nil {
		close(r.settled)
	}
	r.down = down
	if except(down, context.DeadlineExceeded) != nil {
		close(r.refused)
		r.refused = make(chan struct{})
	}
}

// nextRefusal is closed when every member has failed, and not by slowness.
func (r *route) nextRefusal() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refused
}

// await waits for a link, or until every member has failed. A member that is merely slow gets more
// patience in the next round, so the caller goes on then.
func (r *route) await(ctx context.Context) error {
	r.mu.Lock()
	settled := r.settled
	r.mu.Unlock()
	select {
	case <-settled:
	case <-ctx.Done():
	case <-r.life.Done():
	}
	return cmp.Or(r.life.Err(), ctx.Err(), r.refusal())
}

// refusal returns why no member is reached, unless that is slowness.
func (r *route) refusal() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return except(r.down, context.DeadlineExceeded)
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

// cut ends the link, up or not.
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

// hopeless reports that no member has taken the session for long. An ensemble that has lost its
// data never will, and does not say so.
func (r *route) hopeless() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.up && time.Since(r.lastUp) > r.timeout+time.Minute
}
