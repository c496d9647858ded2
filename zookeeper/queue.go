package zookeeper

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
)

// entry is a child of a lock's node that holds the lock or waits for it.
type entry struct {
	node    string
	dialect *dialect
	mode    backend.Mode
	rank    int64 // the sequence number, or the czxid
}

// queue has the entries of a lock, oldest first.
type queue []entry

// children is empty for a node that does not exist.
func (s *session) children(dir string) ([]string, error) {
	nodes, _, err := s.conn.Children(dir)
	return nodes, except(err, zk.ErrNoNode)
}

// except returns nil in the place of one error.
func except(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

func (s *session) readQueue(dir string) (q queue, err error) {
	nodes, err := s.children(dir)
	for _, node := range nodes {
		if e, ok := parseNode(node); ok {
			q = append(q, e)
		}
	}
	// The counter sticks at its largest value, and creates that overlap get negative numbers. Old
	// servers go on with negative ones. Either way the numbers tell no order any more.
	if slices.ContainsFunc(q, func(e entry) bool { return e.rank < 0 || e.rank == math.MaxInt32 }) {
		q, err = s.rankByCreation(dir, q)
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

func (s *session) rankByCreation(dir string, q queue) (ranked queue, err error) {
	for _, e := range q {
		exists, stat, err := s.conn.Exists(dir + "/" + e.node)
		if err != nil {
			return nil, err
		}
		if exists {
			e.rank = stat.Czxid
			ranked = append(ranked, e)
		}
	}
	return ranked, nil
}

// readers is how many hold the lock together.
func (q queue) readers() (n int) {
	for n < len(q) && q[n].mode == backend.Shared {
		n++
	}
	return n
}

// holders is how many entries do not wait.
func (q queue) holders() int { return min(max(q.readers(), 1), len(q)) }

// blocker returns the nearest entry that the waiter at i cannot hold the lock with.
func (q queue) blocker(i int) entry {
	before := i - 1
	for q[i].mode == backend.Shared && q[before].mode == backend.Shared {
		before--
	}
	return q[before]
}

// checkDialect refuses a mixed queue. An entry behind ours counts too: it does not see ours, and
// takes the lock.
func (q queue) checkDialect(ours *dialect) error {
	for _, e := range q {
		if e.dialect != ours {
			return fmt.Errorf("%w: the queue has %s, named as by %s, and the URL means names=%s",
				backend.ErrMismatch, e.node, e.dialect.name, ours.name)
		}
	}
	return nil
}
