package zookeeper

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

// entry is a child of a lock's node that holds the lock or waits for it.
type entry struct {
	node    string
	prefix  string // node without its sequence number
	dialect *dialect
	mode    backend.Mode
	rank    int64 // the sequence number, or the czxid
}

// queue has the entries of a lock, oldest first.
type queue []entry

// listing is the children of a node. It is empty for a node that does not exist.
type listing struct {
	dir   string
	nodes []string
	// changed is the zxid of the last create or delete of a child.
	changed int64
}

func (s *session) list(dir string) (listing, error) {
	nodes, stat, err := s.conn.Children(dir)
	if err != nil {
		return listing{dir: dir}, ignore(err, zk.ErrNoNode)
	}
	return listing{dir, nodes, stat.Pzxid}, nil
}

func (s *session) readQueue(dir string) (queue, error) {
	l, err := s.list(dir)
	if err != nil {
		return nil, err
	}
	return s.queueOf(l)
}

func (s *session) queueOf(l listing) (q queue, err error) {
	for _, node := range l.nodes {
		if e, ok := parseNode(node); ok {
			q = append(q, e)
		}
	}
	// The sequence counter stops at its maximum, and concurrent creates then get negative numbers. Old
	// servers wrap around to negative numbers. Either way, the sequence numbers are no longer ordered.
	if slices.ContainsFunc(q, func(e entry) bool { return e.rank < 0 || e.rank == math.MaxInt32 }) {
		q, err = s.rankByCreation(l.dir, q)
	}
	slices.SortFunc(q, func(a, b entry) int { return cmp.Compare(a.rank, b.rank) })
	return q, err
}

// readLatestQueue is readQueue without the lag of a follower.
func (s *session) readLatestQueue(dir string) (queue, error) {
	if err := s.catchUp(dir); err != nil {
		return nil, err
	}
	return s.readQueue(dir)
}

// rankByCreation ranks q by czxid, in place, and removes the entries that are gone.
func (s *session) rankByCreation(dir string, q queue) (queue, error) {
	err := s.parallel(len(q), func(i int) error {
		exists, stat, err := s.conn.Exists(dir + "/" + q[i].node)
		if err == nil && exists {
			q[i].rank = stat.Czxid
		} else {
			q[i] = entry{}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(q, func(e entry) bool { return e.node == "" }), nil
}

// readers returns how many readers hold the lock together.
func (q queue) readers() (n int) {
	for n < len(q) && q[n].mode == backend.Shared {
		n++
	}
	return n
}

// holders returns how many entries hold the lock.
func (q queue) holders() int { return min(max(q.readers(), 1), len(q)) }

// blocker returns the nearest earlier entry that conflicts with the waiter at i.
func (q queue) blocker(i int) entry {
	before := i - 1
	for q[i].mode == backend.Shared && q[before].mode == backend.Shared {
		before--
	}
	return q[before]
}

// checkDialect refuses a queue with mixed dialects. An entry behind ours counts too, because its
// client does not recognise our node and would take the lock.
func (q queue) checkDialect(ours *dialect) error {
	for _, e := range q {
		if e.dialect != ours {
			return fmt.Errorf("%w: the queue contains %s, which is named in the style of %s, but this client uses names=%s",
				lockerr.ErrMismatch, e.node, e.dialect.name, ours.name)
		}
	}
	return nil
}
