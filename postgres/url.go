package postgres

import (
	"cmp"
	"crypto/tls"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/internal/shared/lockerr"
)

// connectTimeout is the default connect_timeout. It limits how long an unresponsive host can delay a login.
const connectTimeout = 3 * time.Second

// parseURLs parses url, and then its listen parameter if there is one. Both may also be in keyword/value form.
func parseURLs(url string, secure *tls.Config) ([]*pgxpool.Config, error) {
	source, first, err := parseURL(url, secure)
	if err != nil {
		return nil, err
	}
	listen, given := first.ConnConfig.RuntimeParams["listen"]
	if !given {
		return []*pgxpool.Config{first}, nil
	}
	delete(first.ConnConfig.RuntimeParams, "listen")
	second, direct, err := parseURL(listen, secure)
	if err != nil {
		return nil, err
	}
	if secure == nil && source.choosesTLS() && !second.choosesTLS() {
		return nil, lockerr.BadOption("the URL has an sslmode, or Prisma's settings for TLS, so the URL in listen needs an sslmode, too")
	}
	if !second.hasLogin() {
		direct.ConnConfig.User = first.ConnConfig.User
		direct.ConnConfig.Password = first.ConnConfig.Password
	}
	return []*pgxpool.Config{first, direct}, nil
}

// choosesTLS reports whether d itself says how a connection is secured.
func (d dsn) choosesTLS() bool {
	_, hasMode := d.params["sslmode"]
	return hasMode || d.prismaTLS()["sslmode"] != ""
}

// hasLogin reports whether d itself names a user or has credentials.
func (d dsn) hasLogin() bool {
	return d.isURL && strings.Contains(d.text, "@") || d.params["user"] != ""
}

func parseURL(url string, secure *tls.Config) (dsn, *pgxpool.Config, error) {
	d, err := readDSN(url)
	if err != nil {
		return d, nil, err
	}
	config, err := d.configure(secure)
	return d, config, err
}

func (d dsn) configure(secure *tls.Config) (*pgxpool.Config, error) {
	translated, err := d.translatePrisma()
	if err != nil {
		return nil, err
	}
	config, err := d.parseAsLibpq(translated)
	if err != nil {
		return nil, d.overridden(translated).explain(err)
	}
	for _, key := range prismaKeys {
		delete(config.ConnConfig.RuntimeParams, key)
	}
	c := &config.ConnConfig.Config
	printed := c.Host + c.Database
	for _, f := range c.Fallbacks {
		printed += f.Host
	}
	if strings.Contains(printed, "@") || strings.Contains(c.User, "?") { // part of a password may be in a field that errors print
		return nil, d.malformed()
	}
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, connectTimeout)
	if secure != nil {
		err = requireTLS(c, secure)
	} else {
		err = d.refuseDefaultRevocationList(config.ConnConfig)
	}
	if err != nil {
		return nil, err
	}
	if err := d.applyLibpq(config.ConnConfig); err != nil {
		return nil, err
	}
	if d.overridden(translated).hasClientCertificate() {
		retryWithoutCertificate(c, secure)
	}
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], "redlock")
	return config, nil
}
