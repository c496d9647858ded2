// Package memstore is a driver.Store in memory, for the tests of driver and backendtest.
package memstore

import (
	"slices"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/contract"
)

// Service is what the clients share. Its zero value is empty, and makes no mistake.
type Service struct {
	Mistake Mistake
	// WakeFront leaves waiters behind a writer asleep when an entry is removed, so that a long queue costs no
	// more requests than in a real store. They notice a dead waiter ahead only at their next try.
	WakeFront bool

	mu    sync.Mutex // guards what follows, and all entries
	locks map[string]*lock
	last  fence.Token
}

// lock is what is stored of one name.
type lock struct {
	// queue has the holders, and then the waiters.
	queue   []*entry
	kept    *entry
	foreign bool
	// wakeFront is Service.WakeFront.
	wakeFront bool
}

// entry is a lease, or a place in the queue while it has no token.
type entry struct {
	id    string
	maker *Client
	owner string
	mode  backend.Mode
	// arrival is a token that is drawn when the entry joins the queue, and 0 before.
	arrival fence.Token
	token   fence.Token
	expires time.Time
	broken  bool
	wake    func()
}

func (e *entry) remaining() time.Duration { return time.Until(e.expires) }

// withLock removes the expired entries of a name, and then runs do on its lock, with mu held.
func (s *Service) withLock(name string, do func(*lock)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.locks == nil {
		s.locks = make(map[string]*lock)
	}
	l := s.locks[name]
	if l == nil {
		l = &lock{wakeFront: s.WakeFront}
		s.locks[name] = l
	}
	l.remove(func(e *entry) bool { return e.remaining() <= 0 })
	if l.kept != nil && l.kept.remaining() <= 0 {
		l.kept = nil
	}
	do(l)
}

// nextToken returns a new token. mu is held.
func (s *Service) nextToken() fence.Token {
	if s.Mistake == TokenReused {
		return 1
	}
	s.last++
	return s.last
}

// remove deletes the entries that match, and reports whether there were any.
func (l *lock) remove(match func(*entry) bool) bool {
	if !slices.ContainsFunc(l.queue, match) {
		return false
	}
	behindWriter := false
	l.queue = slices.DeleteFunc(l.queue, func(e *entry) bool {
		removed := match(e)
		if removed || !behindWriter || !l.wakeFront {
			e.wake()
		}
		behindWriter = behindWriter || !removed && e.mode == backend.Exclusive
		return removed
	})
	return true
}

func (l *lock) wake() {
	for _, e := range l.queue {
		e.wake()
	}
}

func (l *lock) status() backend.Status {
	s := backend.Status{Held: l.foreign, Foreign: l.foreign}
	setHolder := func(e *entry) {
		s.Held = true
		s.Owner = e.owner
		s.Token = e.token
		s.Broken = e.broken
		s.Remaining = e.remaining()
	}
	for _, e := range l.queue {
		switch {
		case e.token == 0:
			s.Line = append(s.Line, backend.Waiter{Owner: e.owner, Mode: e.mode})
		case e.mode == backend.Shared:
			s.Held = true
			s.Readers++
			if s.Readers <= contract.MaxReaderOwners {
				s.ReaderOwners = append(s.ReaderOwners, e.owner)
			}
			s.Remaining = max(s.Remaining, e.remaining())
		default:
			setHolder(e)
		}
	}
	s.Kept = !s.Held && l.kept != nil
	if s.Kept {
		setHolder(l.kept)
	}
	s.Waiting = len(s.Line)
	return s
}

// Entries counts the leases and places of a name.
func (s *Service) Entries(name string) (n int) {
	s.withLock(name, func(l *lock) { n = len(l.queue) })
	return n
}

// EndSessions removes the leases and places of a name.
func (s *Service) EndSessions(name string) {
	s.withLock(name, func(l *lock) {
		if s.Mistake != EndUnheard {
			l.wake()
		}
		l.queue = nil
	})
}

// SetForeign says whether another program has the name, and returns whether one had it.
func (s *Service) SetForeign(name string, foreign bool) (was bool) {
	s.withLock(name, func(l *lock) {
		was = l.foreign
		l.foreign = foreign
	})
	return was
}

// Wake wakes all claims of a name for no reason.
func (s *Service) Wake(name string) { s.withLock(name, (*lock).wake) }
