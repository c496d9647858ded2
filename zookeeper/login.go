package zookeeper

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
)

// identities has the logins of a session. ZooKeeper accepts any password, so a wrong one shows only when an ACL
// refuses a request.
type identities struct {
	// started is set by the first login, which may be anonymous.
	started  atomic.Bool
	starting sync.Mutex // is held during an attempt at that login

	mu    sync.Mutex // guards added, and is held during a login
	added []backend.Credentials
}

func (ids *identities) isNewest(c backend.Credentials) bool {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	return slices.Index(ids.added, c) == len(ids.added)-1
}

func isRefusal(err error) bool { return errors.Is(err, zk.ErrNoAuth) }

// withLogin runs requests after the login. If they are refused, the Authenticator may run them again.
func (s *session) withLogin(requests func() error) error {
	if err := s.logInFirst(); err != nil {
		return err
	}
	accepted := s.accepted.Load()
	if accepted != nil {
		if err := s.logIn(*accepted); err != nil {
			return err
		}
	}
	if err := requests(); !isRefusal(err) || s.config.Authenticator == nil {
		return err
	}
	s.confirmed.Store(false)
	s.refused.Lock()
	if s.accepted.Load() != accepted {
		s.refused.Unlock()
		return s.withLogin(requests)
	}
	defer s.refused.Unlock()
	return s.config.LogIn(s.lifeCtx, s.login, isRefusal, func(c backend.Credentials) error {
		if err := s.logIn(c); err != nil {
			return err
		}
		err := requests()
		if err == nil && s.identities.isNewest(c) { // otherwise a newer identity may have been the one that worked
			s.accepted.Store(&c)
		}
		return err
	})
}

// logInFirst makes the first login. Concurrent requests wait for it, so that they do not all ask the Authenticator.
func (s *session) logInFirst() error {
	ids := &s.identities
	ids.starting.Lock()
	defer ids.starting.Unlock()
	if ids.started.Load() {
		return nil
	}
	first := s.login
	first.Unverified = true
	return s.config.LogIn(s.lifeCtx, first, isRefusal, s.logIn)
}

// confirmLogin lets the Authenticator know that the session can lock, unless it has been told since the last
// refusal. It does not wait, because a lease must not depend on the Authenticator.
func (s *session) confirmLogin() {
	if s.config.Authenticator != nil && s.confirmed.CompareAndSwap(false, true) {
		go func() {
			s.confirmed.CompareAndSwap(true, s.config.LogIn(s.lifeCtx, s.login, isRefusal, s.logIn) == nil)
		}()
	}
}

// logIn adds c to the session's identities, once. The client repeats them on each new link.
func (s *session) logIn(c backend.Credentials) error {
	ids := &s.identities
	ids.mu.Lock()
	defer ids.mu.Unlock()
	if c.User != "" && !slices.Contains(ids.added, c) {
		if err := s.conn.AddAuth("digest", []byte(c.User+":"+c.Password)); err != nil {
			return err
		}
		ids.added = append(ids.added, c)
		if !ids.started.Load() { // no request can be reading the ACL yet
			s.acl = zk.AuthACL(zk.PermAll)
		}
	}
	ids.started.Store(true)
	return nil
}
