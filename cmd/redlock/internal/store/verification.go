package store

import (
	"crypto/tls"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

var keyParameter = regexp.MustCompile(`[?&\s]sslkey=[^&\s]`)

// PostgresVerifies reports whether address names PostgreSQL, and asks for the server's certificate to
// be verified. It lets pgx read the address, because PG variables and service files count too.
func PostgresVerifies(address string) bool {
	if Of(address) != Postgres {
		return false
	}
	c, err := pgconn.ParseConfig(address)
	if err != nil {
		// pgx refuses an sslcert without a key, which package postgres takes for the CA, as Prisma does.
		// Package postgres reports any other mistake.
		return strings.Contains(address, "sslcert") && !keyParameter.MatchString(address) && os.Getenv("PGSSLKEY") == ""
	}
	return verifies(c.TLSConfig) ||
		slices.ContainsFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool { return verifies(f.TLSConfig) }) ||
		c.RuntimeParams["sslaccept"] == "strict" ||
		PostgresVerifies(c.RuntimeParams["listen"])
}

// verifies recognises what pgx makes of verify-full and verify-ca.
func verifies(c *tls.Config) bool {
	return c != nil && (!c.InsecureSkipVerify || c.VerifyPeerCertificate != nil || c.VerifyConnection != nil)
}
