package postgres

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/relogin"
)

// invalidRole is the code of "invalid role OID", and of other undefined objects.
const invalidRole = "42704"

// credentialsAt returns a parser for the credentials of the main URL (index 0) or the listen URL (index 1).
func credentialsAt(index int, secure *tls.Config) relogin.ParseFunc {
	return func(url string) (relogin.Credentials, string, error) {
		configs, err := parseURLs(url, secure)
		if err != nil || index >= len(configs) {
			return relogin.Credentials{}, "", errURL
		}
		c := configs[index].ConnConfig
		destination, err := destinationOf(c)
		return relogin.Credentials{User: c.User, Password: c.Password}, destination, err
	}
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

// newURLRoute returns a route that makes its own connections. login may be nil.
func (s *poolSet) newURLRoute(config *pgxpool.Config, login *relogin.Login, limits poolLimits) route {
	r := s.newRoute(dialer{config, s.newHosts(withRelogin(login, new(network).login))}.dial, limits)
	r.login = login
	return r
}

func withRelogin(login *relogin.Login, connect loginFunc) loginFunc {
	isRefusal := func(err error) bool { return errors.Is(classify(err), backend.ErrNotPermitted) }
	return func(ctx context.Context, config *pgx.ConnConfig) (conn *pgx.Conn, err error) {
		fixed := relogin.Credentials{User: config.User, Password: config.Password}
		err = login.Do(addressOf(config), fixed, isRefusal, func(c relogin.Credentials) (err error) {
			current := config.Copy()
			current.User = c.User
			current.Password = c.Password
			conn, err = connect(ctx, current)
			return err
		})
		return conn, err
	}
}

// mayBeDroppedRole reports whether err is one of the errors that a session gets once its role has been dropped.
func mayBeDroppedRole(err error) bool {
	state := sqlState(err)
	return state == insufficientPrivilege || state == invalidRole
}

// markDroppedRole adds relogin.ErrUserGone to the error of a request on l, if that is its cause.
func (r route) markDroppedRole(ctx context.Context, l *link, err error) error {
	if r.login == nil || !mayBeDroppedRole(err) {
		return err
	}
	if _, answer := l.exchange(ctx, "SELECT current_user"); sqlState(answer) != invalidRole {
		return err
	}
	return fmt.Errorf("%w: %w", err, relogin.ErrUserGone)
}

// serverAnswered reports whether a login with this result has reached a server.
func serverAnswered(err error) bool {
	return err == nil || sqlState(err) != "" || errors.Is(err, relogin.ErrPending)
}
