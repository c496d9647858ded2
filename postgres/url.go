package postgres

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/driver"
)

// connectTimeout has a host that is silent make way for the next.
const connectTimeout = 3 * time.Second

// errURL quotes nothing: any part of a malformed URL may be a piece of the password.
var errURL = badOption("not a URL like postgres://user:password@host:5432/database?sslmode=verify-full, " +
	"with valid parameters, and with special characters percent-encoded")

// parseURLs reads url, and then the URL in its parameter listen if there is one.
func parseURLs(url string, secure *tls.Config) ([]*pgxpool.Config, error) {
	first, err := parseURL(url, secure)
	if err != nil {
		return nil, err
	}
	listen, given := first.ConnConfig.RuntimeParams["listen"]
	if !given {
		return []*pgxpool.Config{first}, nil
	}
	delete(first.ConnConfig.RuntimeParams, "listen")
	direct, err := parseURL(listen, secure)
	if err != nil {
		return nil, err
	}
	if secure == nil && strings.Contains(url, "sslmode=") && !strings.Contains(listen, "sslmode=") {
		return nil, badOption("the URL has an sslmode, so the URL in listen needs one, too")
	}
	if !strings.Contains(listen, "@") && !strings.Contains(listen, "user=") {
		direct.ConnConfig.User, direct.ConnConfig.Password = first.ConnConfig.User, first.ConnConfig.Password
	}
	return []*pgxpool.Config{first, direct}, nil
}

func parseURL(url string, secure *tls.Config) (*pgxpool.Config, error) {
	if !strings.HasPrefix(url, "postgres://") && !strings.HasPrefix(url, "postgresql://") {
		return nil, errURL
	}
	config, err := pgxpool.ParseConfig(url)
	if file, is := errors.AsType[*fs.PathError](err); is {
		return nil, badOption(file.Error())
	} else if err != nil {
		return nil, errURL
	}
	c := &config.ConnConfig.Config
	shown := c.Host + c.Database
	for _, f := range c.Fallbacks {
		shown += f.Host
	}
	if strings.Contains(shown, "@") || strings.Contains(c.User, "?") { // a password has slipped into what errors show
		return nil, errURL
	}
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, connectTimeout)
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], "redlock")
	elsewhere := func(f *pgconn.FallbackConfig) bool { return f.Host != c.Host || f.Port != c.Port }
	if c.ValidateConnect == nil && slices.ContainsFunc(c.Fallbacks, elsewhere) {
		c.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	if secure != nil {
		err = requireTLS(c, secure)
	}
	return config, err
}

// requireTLS leaves c no way to connect but with secure.
func requireTLS(c *pgconn.Config, secure *tls.Config) error {
	if c.TLSConfig == nil {
		return badOption("TLS is configured, but the URL asks for a connection without it")
	}
	forHost := func(host string) *tls.Config { return driver.TLSFor(net.JoinHostPort(host, ""), secure) }
	c.TLSConfig = forHost(c.Host)
	c.Fallbacks = slices.DeleteFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.TLSConfig == nil })
	for _, f := range c.Fallbacks {
		f.TLSConfig = forHost(f.Host)
	}
	return nil
}
