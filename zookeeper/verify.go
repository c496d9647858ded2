package zookeeper

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/internal/shared/lockerr"
)

// The servers of a URL must be one ensemble, or each could grant the lock to a different client.
// Their own reports cannot prove that, because an ensemble has no id, and its members may spell one
// configuration in different ways. So a session asks the other servers for one of its nodes. A
// session never moves to another ensemble, so once is enough.
const (
	// askOthersTimeout is how long the other servers have to answer, beyond the time that the session's own dial took.
	askOthersTimeout = 2 * time.Second
	// stragglerTimeout is how long a lock waits for the rest, once most servers of the URL have the
	// node. No other client of the same URL can then find a majority in another ensemble.
	stragglerTimeout = 100 * time.Millisecond
	// refusalMaxAge is how long a session remembers a failed check before it checks again.
	refusalMaxAge = 5 * time.Second
)

var (
	errSeparate   = fmt.Errorf("%w: the servers of the URL are not one ensemble, so two clients could hold the same lock", lockerr.ErrUnfit)
	errUnverified = errors.New("only one server of the URL answers, and it does not say whether it is standalone")
)

// verification is the result of the check that the servers are one ensemble, for one session.
type verification struct {
	mu     sync.Mutex // guards what follows, and is held during the check
	passed bool
	// refusal is the last errSeparate, and refused its time.
	refusal error
	refused time.Time
}

// memberSessions has a session at each of the servers that are asked for the node.
type memberSessions map[string]*sessionUser

// start starts a session at each of the members that has none yet.
func (m memberSessions) start(s *store, members []string) error {
	for _, member := range members {
		if m[member] != nil {
			continue
		}
		user, err := s.startOwnSession([]string{member}, adminTTL)
		if err != nil {
			return err
		}
		m[member] = user
	}
	return nil
}

func (m memberSessions) end() {
	for _, user := range m {
		user.endOwnSession()
	}
}

// verifyOnce runs verifyEnsemble with the node of p, unless the session has passed that check. It
// blocks, like any request of the client.
func (s *store) verifyOnce(p *place) error {
	u := &p.verification
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.passed || len(s.members) == 1 {
		return nil
	}
	if time.Since(u.refused) < refusalMaxAge {
		return u.refusal
	}
	others := memberSessions{}
	defer others.end()
	err := s.verifyEnsemble(p.session, others, p.path(), stragglerTimeout)
	u.passed = err == nil
	if errors.Is(err, errSeparate) {
		u.refusal = err
		u.refused = time.Now()
	}
	return err
}

// verifyAllServers runs verifyEnsemble with a temporary node, and waits for all servers. Init and Doctor use
// it.
func (s *store) verifyAllServers(ctx context.Context) error {
	if len(s.members) == 1 {
		return nil
	}
	// All sessions connect at once, because there is no time for two slow handshakes in a row.
	others := memberSessions{}
	defer others.end()
	if err := others.start(s, s.members); err != nil {
		return err
	}
	_, err := withOwnSession(ctx, s, s.members, adminTTL, func(z *session) (any, error) {
		node := s.base + "/" + rand.Text()
		err := z.withParents(s.base, func() error {
			_, err := z.conn.Create(node, nil, zk.FlagEphemeral, z.acl)
			return err
		})
		if err != nil {
			return nil, err
		}
		z.anchorACL(node)
		return nil, s.verifyEnsemble(z, others, node, askOthersTimeout)
	})
	return err
}

// verifyEnsemble fails with errSeparate if a server does not have a node of z. A silent server counts as
// a member that is down, but only if z is connected to a server that is known not to be standalone.
func (s *store) verifyEnsemble(z *session, others memberSessions, node string, stragglers time.Duration) error {
	l := z.route.current()
	if l == nil {
		return zk.ErrConnectionClosed
	}
	if err := others.start(s, without(s.members, l.member)); err != nil {
		return err
	}
	timeout := askOthersTimeout + l.dialTook
	ctx, cancel := context.WithTimeout(z.lifeCtx, timeout)
	defer cancel()
	outsider, silent := s.askOthers(ctx, others, l.member, node, stragglers)
	if outsider != "" {
		if err := z.check(node, anyVersion); errors.Is(err, zk.ErrNoNode) { // so no server has it
			return errGone
		} else if err != nil {
			return err
		}
		return fmt.Errorf("%w: %s does not have what was written to %s; %s", errSeparate, outsider, l.member, nameOneEnsemble)
	}
	if len(silent) == 0 {
		return nil
	}
	ctx, cancel = context.WithTimeout(z.lifeCtx, timeout)
	defer cancel()
	_, mode := s.describe(ctx, l.member)
	switch {
	case mode == "standalone":
		return fmt.Errorf("%w: %s is a standalone server, but the URL also names %s; %s", errSeparate, l.member, silent[0], nameOneEnsemble)
	case mode == "" && len(silent) == len(s.members)-1:
		return errUnverified
	}
	return z.lifeCtx.Err()
}

// askOthers asks all servers but home for a node. It returns a server that lacks it, or the silent servers.
func (s *store) askOthers(ctx context.Context, others memberSessions, home, node string, stragglers time.Duration) (outsider string, silent []string) {
	type answer struct {
		member string
		err    error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silent = without(s.members, home)
	answers := make(chan answer, len(silent))
	for _, member := range silent {
		z := others[member]
		go func() {
			// A check is a write, so the answer comes from the leader, never from a lagging follower.
			_, err := call(ctx, z, func() (any, error) {
				return nil, ignore(z.check(node, anyVersion), zk.ErrNoAuth) // only a node that exists has an ACL
			})
			answers <- answer{member, err}
		}()
	}
	for range len(silent) {
		a := <-answers
		if errors.Is(a.err, zk.ErrNoNode) {
			return a.member, nil
		}
		if a.err != nil {
			continue
		}
		silent = without(silent, a.member)
		if 2*len(silent) < len(s.members) {
			defer time.AfterFunc(stragglers, cancel).Stop()
		}
	}
	return "", silent
}

func without(members []string, one string) []string {
	return slices.DeleteFunc(slices.Clone(members), func(m string) bool { return m == one })
}
