package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

var (
	errGone     = fmt.Errorf("%w: its node is gone", lockerr.ErrLost)
	errBroken   = fmt.Errorf("%w: it was broken", lockerr.ErrLost)
	errUnproven = errors.New("cannot confirm that the leader has extended the session")
)

// briefWait is how long a new waiter watches only its blocker, which saves requests in short waits.
const briefWait = 500 * time.Millisecond

// longQueue is the queue length from which waiters avoid separate reads of the queue.
const longQueue = 64

// place implements the lock recipe for one node in one queue. Its methods block, and
// sessionUser.busy guards its fields.
type place struct {
	*sessionUser
	request     *contract.Request
	dir, prefix string
	// node and czxid are zero until they are known.
	node  string
	czxid int64
	// createUnanswered is set once the reply to a create was lost. Only prefix can find that node.
	createUnanswered bool
	// waited is set once the place has had to wait.
	waited bool
	// watchedOver is the link over which the holder watches its node.
	watchedOver *link
}

func (p *place) path() string { return p.dir + "/" + p.node }

func (p *place) owns(e entry) bool { return strings.HasPrefix(e.node, p.prefix) }

// mayExist reports whether the node may exist, or may still be created. It does not block.
func (p *place) mayExist() bool {
	select {
	case p.busy <- struct{}{}:
		defer func() { <-p.busy }()
		return p.node != "" || p.createUnanswered
	default:
		return true
	}
}

// try enters the queue if necessary, and then wins or sets the watches for a wait. It reads the
// queue again if that changes meanwhile.
func (p *place) try() (driver.Turn, error) {
	begun := time.Now()
	for {
		q, err := p.enter()
		if err := cmp.Or(err, p.checkTimeout(), q.checkDialect(p.dialect)); err != nil {
			return driver.Turn{}, err
		}
		i := slices.IndexFunc(q, p.owns)
		if i < 0 {
			return driver.Turn{}, errGone
		}
		if q[i].node != p.node {
			p.node = q[i].node
			p.czxid = 0
		}
		if i < q.holders() {
			return p.win(begun)
		}
		turn, err := p.wait(q, i)
		if !errors.Is(err, zk.ErrNoNode) {
			return turn, err
		}
	}
}

// fullValidity returns the validity that a renewal proves under normal conditions.
func (p *place) fullValidity() time.Duration { return min(p.request.TTL, reliable(p.route.granted())) }

// checkTimeout refuses a request if the servers' maximum session timeout is too short for it.
func (p *place) checkTimeout() error {
	r, timeout := p.request, p.route.granted()
	if timeout < r.TTL || p.fullValidity() <= r.MinValidity {
		return fmt.Errorf("%w: ZooKeeper gives sessions of %v at most (maxSessionTimeout), too short for a TTL of %v with %v left",
			lockerr.ErrBadOption, timeout, r.TTL, r.MinValidity)
	}
	return nil
}

// enter returns the queue, after creating the node if that has not happened yet.
func (p *place) enter() (q queue, err error) {
	if p.node != "" {
		return p.readOwnQueue()
	}
	if p.createUnanswered {
		q, err = p.readLatestQueue(p.dir)
		if err != nil || slices.ContainsFunc(q, p.owns) {
			return q, err
		}
	}
	// The read is nearly always sent after the create, and shares its round trip.
	var read sync.WaitGroup
	read.Go(func() { q, _ = p.readOwnQueue() })
	err = p.withParents(p.dir, p.create)
	read.Wait()
	if err != nil || slices.ContainsFunc(q, p.owns) {
		return q, err
	}
	return p.readOwnQueue()
}

// readOwnQueue shares its read with the session's other places in the queue. The result must not be changed.
func (p *place) readOwnQueue() (queue, error) {
	// Like any request of the client it ignores the end of the session, and fails with the client's error.
	return p.queues.Read(context.Background(), p.dir)
}

func (p *place) create() error {
	data := fmt.Appendf(nil, labelForm, p.request.TTL.Milliseconds(), p.request.Owner)
	err := p.route.write(func() error {
		created, err := p.conn.Create(p.dir+"/"+p.prefix, data, zk.FlagEphemeralSequential, p.acl)
		if err != nil {
			refusals := []error{zk.ErrNoNode, zk.ErrNoAuth, zk.ErrInvalidACL, zk.ErrNoChildrenForEphemerals}
			p.createUnanswered = p.createUnanswered || !slices.Contains(refusals, err)
			return err
		}
		p.node = path.Base(created)
		if l := p.route.current(); l != nil {
			p.czxid = l.czxid(created)
		}
		return nil
	})
	if err == nil {
		p.anchorACL(p.path())
	}
	return err
}

// withParents runs create, which creates a child of dir. It creates missing parents, and needs no permission
// on existing ones. It loops because servers and janitors may remove an empty parent at any time.
func (s *session) withParents(dir string, create func() error) error {
	for {
		if err := create(); !errors.Is(err, zk.ErrNoNode) {
			return err
		}
		if err := s.withParents(path.Dir(dir), func() error {
			_, err := s.conn.CreateContainer(dir, []byte(parentMark), zk.FlagContainer, s.acl)
			return ignore(err, zk.ErrNodeExists)
		}); err != nil {
			return err
		}
	}
}

// win returns the turn of a place that holds the lock. The queue that showed this may have been stale. That is
// safe: an entry that is gone never comes back, and only writes prove validity.
func (p *place) win(begun time.Time) (turn driver.Turn, err error) {
	if p.czxid == 0 {
		exists, stat, err := p.conn.Exists(p.path())
		if err != nil || !exists || stat.EphemeralOwner != p.conn.SessionID() {
			return turn, cmp.Or(err, errGone)
		}
		p.czxid = stat.Czxid
	}
	turn.Token = fence.Token(p.czxid)
	if turn.Token > fence.MaxToken {
		return driver.Turn{}, fmt.Errorf("%w: zxid %#x is above the largest token", lockerr.ErrUnfit, p.czxid)
	}
	turn.Lasts = p.route.lasts(begun)
	if turn.Lasts < p.fullValidity()*9/10 {
		turn.Lasts, err = p.renew()
	}
	return turn, err
}

// wait watches the entry that blocks q[i]. Unless the wait is brief, it also watches the place's
// own node and reads the holder's label. It fails with zk.ErrNoNode if q is out of date.
func (p *place) wait(q queue, i int) (turn driver.Turn, err error) {
	turn.Wait = backend.Wait{Position: i - q.holders(), Readers: q.readers()}
	holder, blocker := p.dir+"/"+q[0].node, p.dir+"/"+q.blocker(i).node
	p.listen(blocker, p.path())
	reads := []string{holder, blocker, p.path()}
	if r := p.request; r.NoWait {
		reads = []string{holder}
	} else if !p.waited && r.OnWait == nil {
		reads = []string{blocker}
		turn.Again = briefWait
	}
	inLongQueue := len(q) >= longQueue && !p.request.NoWait
	for _, path := range slices.Compact(reads) {
		data, _, err := p.conn.Get(path)
		if inLongQueue && path == holder && path != blocker && errors.Is(err, zk.ErrNoNode) {
			continue // the holder's label is not worth another read, which the next hand-over would outdate too
		}
		if err != nil {
			return turn, err
		}
		if path == holder && turn.Wait.Readers == 0 {
			l := parseLabel(data)
			turn.Wait.Owner = l.owner
			turn.Wait.Remaining = l.ttl
		}
	}
	if inLongQueue {
		turn.Again = p.queues.Again(cmp.Or(turn.Again, p.request.TTL/3))
	}
	p.waited = true
	return turn, nil
}

// renew watches the node, and returns how long it is certain to exist. Break raises the node's version.
func (p *place) renew() (time.Duration, error) {
	begun := time.Now()
	l := p.route.current()
	err := p.watch()
	if err == nil {
		err = p.check(p.path(), 0)
	}
	lasts := p.route.lasts(begun)
	switch {
	case errors.Is(err, zk.ErrNoNode):
		return 0, errGone
	case errors.Is(err, zk.ErrBadVersion):
		return 0, errBroken
	case err == nil && lasts < (3*p.request.MinValidity+p.fullValidity())/4:
		p.makeUpForHeartbeats(l)
		return 0, errUnproven
	}
	return lasts, err
}

// watch sets the holder's watch, unless it is set already. Only the end of the link or of the lease ends it.
func (p *place) watch() error {
	l := p.route.current()
	if l != nil && l == p.watchedOver {
		return nil
	}
	p.listen(p.path())
	_, _, err := p.conn.Get(p.path())
	if err == nil {
		p.watchedOver = l
	}
	return err
}

// remove deletes the place's node, even if its create was not answered. It returns errGone if there was none.
func (p *place) remove() (err error) {
	q := queue{{node: p.node}}
	if p.createUnanswered {
		q, err = p.readLatestQueue(p.dir)
		if err != nil {
			return err
		}
	}
	outcome := errGone
	for _, e := range q {
		if !p.owns(e) {
			continue
		}
		if err := p.delete(p.dir + "/" + e.node); err == nil {
			outcome = nil
		} else if !errors.Is(err, zk.ErrNoNode) {
			return err
		}
	}
	return outcome
}
