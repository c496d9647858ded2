package login

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/option"
)

// ErrPending replaces a refusal during the grace period. It neither wraps nor quotes the refusal, so that every store
// treats it as an outage, in which holders retry and waiters keep their places.
var ErrPending = errors.New("the login was refused, and no new credentials work yet")

// timeToSeeRefusal is longer than the back-off between two logins at the end of the grace period, on any store.
const timeToSeeRefusal = 3 * time.Second

type connectWaitKey struct{}

// WithConnectWait tells an Account how long the callers of the Locker that logs in will wait in an outage.
// Zero means the default.
func WithConnectWait(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, connectWaitKey{}, d)
}

// graceOf returns how long the refusal of a login that has worked counts as an outage. The grace ends before a
// waiter gives up, so that the waiter's error has the server's own reason.
func graceOf(ctx context.Context) time.Duration {
	connectWait, _ := ctx.Value(connectWaitKey{}).(time.Duration)
	connectWait = cmp.Or(connectWait, option.DefaultConnectWait)
	return connectWait - min(connectWait/2, timeToSeeRefusal)
}

// Account holds credentials that rotate. It keeps them until a server refuses them, and allows for new ones that
// arrive a little later than the server's change. It is safe for concurrent use.
type Account struct {
	// onRotation, unless nil, is called when a server is the first to accept new credentials.
	onRotation func()

	mu sync.Mutex // guards what follows, and the fields of the servers
	// latest are the newest credentials that a server has accepted, or those of the start.
	latest backend.Credentials
	// servers is by address, because the servers may change their passwords one by one.
	servers map[string]*server
}

type server struct {
	credentials backend.Credentials
	// accepted is set by a login, until the next refusal.
	accepted bool
	// refusedAt is the last refusal of credentials, or zero.
	refusedAt time.Time
	// graceBegan is when the last grace period began, or zero. Its length depends on the Locker that asks.
	graceBegan time.Time
}

// NewAccount returns an Account that starts with first. onRotation may be nil.
func NewAccount(first backend.Credentials, onRotation func()) *Account {
	return &Account{onRotation: onRotation, latest: first, servers: make(map[string]*server)}
}

func isRefusal(err error) bool { return errors.Is(err, lockerr.ErrNotPermitted) }

// LogIn calls try with the server's credentials. If they are refused and reread returns others, it calls try again
// with those, and keeps them only if they work.
func (a *Account) LogIn(ctx context.Context, l backend.Login, try func(backend.Credentials) error,
	reread func(refused backend.Credentials) (backend.Credentials, error)) error {
	old := a.credentialsFor(l.Address)
	c, err := old, try(old)
	var graceEnds time.Time
	if isRefusal(err) {
		if !l.Unverified {
			graceEnds = a.refuse(l.Address, old, graceOf(ctx))
		}
		fresh, unreadable := reread(old)
		if unreadable != nil {
			return unreadable
		}
		if fresh != old {
			c, err = fresh, try(fresh)
		}
	}
	switch {
	case err == nil && !l.Unverified:
		a.accept(l.Address, old, c)
	case isRefusal(err) && time.Now().Before(graceEnds):
		return ErrPending
	}
	return err
}

func (a *Account) serverLocked(address string) *server {
	if a.servers[address] == nil {
		a.servers[address] = &server{credentials: a.latest}
	}
	return a.servers[address]
}

func (a *Account) credentialsFor(address string) backend.Credentials {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.serverLocked(address).credentials
}

// accept records that c works at address. old are the credentials with which the login began.
func (a *Account) accept(address string, old, c backend.Credentials) {
	a.mu.Lock()
	s := a.serverLocked(address)
	s.accepted = true
	rotated := c != old && c != a.latest
	if c != old {
		a.latest, s.credentials, s.refusedAt = c, c, time.Time{}
	}
	a.mu.Unlock()
	if rotated && a.onRotation != nil {
		a.onRotation()
	}
}

// refuse records the refusal of c, and returns when the grace period ends. Only credentials that have worked get one, so
// that a password that is wrong from the start fails at once. Refusals that alternate with successes share one,
// because otherwise a ZooKeeper ACL that forbids a single lock would look like an outage for ever.
func (a *Account) refuse(address string, c backend.Credentials, grace time.Duration) (graceEnds time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s, now := a.serverLocked(address), time.Now()
	if c != s.credentials { // another login has replaced them meanwhile
		return s.graceBegan.Add(grace)
	}
	if s.accepted && now.Sub(s.refusedAt) > grace {
		s.graceBegan = now
	}
	s.accepted, s.refusedAt = false, now
	return s.graceBegan.Add(grace)
}
