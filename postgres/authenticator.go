package postgres

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/lockerr"
)

const (
	// invalidRole is the code of "invalid role OID", and of other undefined objects.
	invalidRole = "42704"
	// recheckInterval limits the extra logins of a user who simply lacks a permission, such as a read-only monitor,
	// while the Authenticator is ahead of the server.
	recheckInterval = 10 * time.Second
)

// errUserGone marks the denial of a request in a session that has outlived its user.
var errUserGone = errors.New("the user no longer exists")

// authenticator applies Options.Authenticator to the connections of one URL.
type authenticator struct {
	cfg   driver.Config
	login backend.Login // without an address

	mu sync.Mutex // guards what follows
	// accepted are the credentials of the last successful login, which was at address.
	accepted backend.Credentials
	address  string
	// deniedAt is when a request was last denied despite a new login.
	deniedAt time.Time
}

// newAuthenticator returns the authenticator for the main URL (index 0) or the listen URL (index 1), or nil if
// cfg has none.
func newAuthenticator(cfg driver.Config, url string, configs []*pgxpool.Config, index int) *authenticator {
	if cfg.Authenticator == nil {
		return nil
	}
	own := configs[index].ConnConfig
	destination, invalid := destinationOf(own)
	credentialsIn := func(url string) (backend.Credentials, bool) {
		others, err := parseURLs(url, cfg.TLS)
		if err != nil || invalid != nil || index >= len(others) {
			return backend.Credentials{}, false
		}
		other, err := destinationOf(others[index].ConnConfig)
		return credentialsOf(others[index].ConnConfig), err == nil && other == destination
	}
	login := backend.Login{URL: url, Credentials: credentialsOf(own), CredentialsIn: credentialsIn}
	return &authenticator{cfg: cfg, login: login, accepted: login.Credentials}
}

func credentialsOf(c *pgx.ConnConfig) backend.Credentials {
	return backend.Credentials{User: c.User, Password: c.Password}
}

// destinationOf returns a string that identifies where c sends its credentials. It includes the
// parameters, because they determine how the password is protected and, behind some proxies, which
// server is used.
func destinationOf(c *pgx.ConnConfig) (string, error) {
	d, err := readDSN(c.ConnString())
	for _, key := range []string{"user", "password", "listen"} {
		delete(d.params, key)
	}
	var addresses []string
	for _, host := range split(c) {
		addresses = append(addresses, addressOf(host))
	}
	database := c.Database
	if database == "" { // the server then uses the user's name, so another user would see other locks
		database = c.User
	}
	return fmt.Sprintf("%q %q %q", addresses, database, d.params), err
}

// newURLRoute returns a route that makes its own connections. auth may be nil.
func (s *poolSet) newURLRoute(config *pgxpool.Config, login loginFunc, auth *authenticator, limits poolLimits) route {
	r := s.newRoute(dialer{config, s.newHosts(auth.wrap(login))}.dial, limits)
	r.auth = auth
	return r
}

func isRefusal(err error) bool { return errors.Is(classify(err), lockerr.ErrNotPermitted) }

// wrap makes connect use the credentials of a, which may be nil.
func (a *authenticator) wrap(connect loginFunc) loginFunc {
	if a == nil {
		return connect
	}
	return func(ctx context.Context, config *pgx.ConnConfig) (conn *pgx.Conn, err error) {
		login := a.login
		login.Address = addressOf(config)
		current := config.Copy()
		var last error
		err = a.cfg.LogIn(ctx, login, isRefusal, func(c backend.Credentials) error {
			current.User = c.User
			current.Password = c.Password
			conn, last = connect(ctx, current)
			return last
		})
		if err == nil {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.accepted = credentialsOf(current)
			a.address = login.Address
		} else if isRefusal(last) && !isRefusal(err) {
			err = replacedRefusal{err}
		}
		return conn, err
	}
}

// replacedRefusal is an error that the Authenticator has returned in place of the server's refusal.
type replacedRefusal struct{ error }

// request calls send. If the server denies the request, and the user is gone or the Authenticator has other
// credentials, it calls logOut and then send again. PostgreSQL leaves the sessions of a disabled user open, so no
// login would be refused otherwise. If a is nil, it only calls send once.
func (a *authenticator) request(ctx context.Context, logOut func(), send func() error) error {
	if a == nil {
		return send()
	}
	a.mu.Lock()
	used := a.accepted // another request may log in with newer ones meanwhile
	a.mu.Unlock()
	err := send()
	if !mayBeDroppedRole(err) || !errors.Is(err, errUserGone) && !a.isOutdated(ctx, used, err) {
		return err
	}
	logOut()
	err = send()
	if mayBeDroppedRole(err) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.deniedAt = time.Now()
	}
	return err
}

// isOutdated tells the Authenticator that used have met with a denial, and reports whether it has other credentials.
func (a *authenticator) isOutdated(ctx context.Context, used backend.Credentials, denial error) bool {
	login := a.login
	login.Unverified = true
	a.mu.Lock()
	login.Address = a.address
	isDue := time.Since(a.deniedAt) >= recheckInterval
	a.mu.Unlock()
	// Without a successful login, the denial was the login's own, and no session could be out of date.
	return isDue && login.Address != "" && a.cfg.LogIn(ctx, login, mayBeDroppedRole, func(c backend.Credentials) error {
		if c == used {
			return denial
		}
		return nil
	}) == nil
}

// mayBeDroppedRole reports whether err is one of the errors that a session gets once its role has been dropped.
func mayBeDroppedRole(err error) bool {
	state := sqlState(err)
	return state == insufficientPrivilege || state == invalidRole
}

// markDroppedRole adds errUserGone to the error of a request on l, if that is its cause.
func (r route) markDroppedRole(ctx context.Context, l *link, err error) error {
	if r.auth == nil || !mayBeDroppedRole(err) {
		return err
	}
	if _, answer := l.exchange(ctx, "SELECT current_user"); sqlState(answer) != invalidRole {
		return err
	}
	return fmt.Errorf("%w: %w", err, errUserGone)
}

// serverAnswered reports whether a login with this result has reached a server.
func serverAnswered(err error) bool {
	return err == nil || errors.As(err, new(serverError)) || errors.As(err, new(replacedRefusal))
}
