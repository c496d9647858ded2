package relogin

import (
	"errors"
	"sync"
	"time"

	"example.com/redlock"
)

// ErrPending replaces a refusal during [Source.Grace]. It neither wraps nor quotes the refusal, so that every store
// treats it as an outage, in which holders retry quickly and waiters keep their places.
var ErrPending = errors.New("the login was refused, and the configuration file has no working credentials yet")

// account holds the changing credentials of one URL, or of its sentinels.
type account struct {
	source        *Source
	credentialsIn func(url string) (redlock.Credentials, bool)

	mu sync.Mutex // guards what follows, and the fields of the servers
	// latest are the newest credentials that a server has accepted, or those of the start.
	latest redlock.Credentials
	// servers is by address, because the servers of one URL may change their passwords one by one.
	servers map[string]*server
}

type server struct {
	credentials redlock.Credentials
	confirmed   bool
	// refusedAt is the first refusal since the last confirmation, or zero.
	refusedAt time.Time
}

func (a *account) serverLocked(address string) *server {
	if a.servers[address] == nil {
		a.servers[address] = &server{credentials: a.latest}
	}
	return a.servers[address]
}

func isRefusal(err error) bool { return errors.Is(err, redlock.ErrNotPermitted) }

// logIn calls try with the server's credentials. If they are refused and the file has others, it calls try again
// with those, and keeps them only if they work.
func (a *account) logIn(l redlock.Login, try func(redlock.Credentials) error) error {
	c := a.credentialsFor(l.Address)
	old, err := c, try(c)
	if isRefusal(err) {
		if c = a.reread(old); c != old {
			err = try(c)
		}
	}
	switch {
	case l.Unverified: // the server has not judged the credentials
	case err == nil:
		if c != old {
			a.adopt(l.Address, c)
		}
		a.confirm(l.Address)
	case isRefusal(err) && a.excuseRefusal(l.Address):
		return ErrPending
	}
	return err
}

// confirm records that the credentials work at address. Until then a refusal gets no grace, so that a password that
// is wrong from the start fails at once.
func (a *account) confirm(address string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.serverLocked(address)
	s.confirmed = true
	s.refusedAt = time.Time{}
}

func (a *account) credentialsFor(address string) redlock.Credentials {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.serverLocked(address).credentials
}

// reread returns the credentials in the file, or old if the file is of no use.
func (a *account) reread(old redlock.Credentials) redlock.Credentials {
	fresh, err := a.source.find(a.credentialsIn)
	if err == nil && fresh.Password == "" && old.Password != "" {
		// The file may be half-written, and the server might accept us as its default user.
		err = errors.New("a node in it no longer has a password")
	}
	if err != nil {
		a.source.logProblem(err)
		return old
	}
	return fresh
}

func (a *account) adopt(address string, c redlock.Credentials) {
	a.mu.Lock()
	isNew := a.latest != c
	a.latest = c
	a.serverLocked(address).credentials = c
	a.mu.Unlock()
	if isNew {
		a.source.logRotation()
	}
}

// excuseRefusal records a refusal, and reports whether it falls within the grace period.
func (a *account) excuseRefusal(address string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.serverLocked(address)
	if s.refusedAt.IsZero() {
		s.refusedAt = time.Now()
	}
	return s.confirmed && time.Since(s.refusedAt) < a.source.Grace
}
