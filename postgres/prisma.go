package postgres

import (
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock/internal/shared/lockerr"
)

// prismaKeys are Prisma's URL parameters, which the server would reject. Some are translated for pgx.
// The rest can be ignored, because our statements are schema-qualified and never prepared, poolers are
// detected automatically, and the TTL bounds each request.
var prismaKeys = []string{
	"schema", "pgbouncer", "statement_cache_size", "pool_timeout", "socket_timeout", "single_use_connections",
	"connection_limit", "max_connection_lifetime", "max_idle_connection_lifetime", "sslaccept", "sslidentity",
}

// prismaPool maps Prisma's pool parameters to pgx's names and units.
var prismaPool = []struct{ prisma, pgx, unit string }{
	{"connection_limit", "pool_max_conns", ""},
	{"max_connection_lifetime", "pool_max_conn_lifetime", "s"},
	{"max_idle_connection_lifetime", "pool_max_conn_idle_time", "s"},
}

const acceptInvalid = "accept_invalid_certs"

// translatePrisma returns the pgx equivalents of the Prisma parameters in d.
func (d dsn) translatePrisma() (map[string]string, error) {
	if d.params["sslidentity"] != "" {
		return nil, lockerr.BadOption("sslidentity is not supported: convert the file (openssl pkcs12 -nodes), and give sslcert and sslkey, with the CA in sslrootcert")
	}
	if accept, given := d.params["sslaccept"]; given && accept != "strict" && accept != acceptInvalid {
		return nil, lockerr.BadOption("sslaccept is neither strict nor " + acceptInvalid)
	}
	translated := d.prismaTLS()
	for _, p := range prismaPool {
		text, given := d.params[p.prisma]
		if !given || d.params[p.pgx] != "" {
			continue
		}
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return nil, lockerr.BadOption("%s is not a whole number", p.prisma)
		}
		if n > 0 { // 0 means no limit in Prisma, so pgx's default is acceptable
			translated[p.pgx] = text + p.unit
		}
	}
	return translated, nil
}

// prismaTLS returns the pgx equivalents of Prisma's TLS parameters. It never weakens sslmode.
func (d dsn) prismaTLS() map[string]string {
	translated := make(map[string]string)
	mode, accept := d.params["sslmode"], d.params["sslaccept"]
	verify := accept == "strict"
	if d.certIsCA() {
		translated["sslcert"] = ""
		translated["sslkey"] = ""
		if accept != acceptInvalid || strings.HasPrefix(mode, "verify-") {
			translated["sslrootcert"] = d.params["sslcert"]
			checksCA := mode == "require" || mode == "verify-ca"
			verify = verify || !checksCA
		}
	}
	if verify && mode != "disable" {
		translated["sslmode"] = "verify-full"
	}
	return translated
}

// certIsCA reports whether sslcert is the server's CA, as in Prisma. To pgx it is the client's
// certificate, whose key may also come from a variable, a service or the home directory.
func (d dsn) certIsCA() bool {
	if d.params["sslcert"] == "" || d.params["sslrootcert"] != "" || d.find("sslkey").value != "" {
		return false
	}
	_, err := pgconn.ParseConfig(d.text)
	return err != nil
}
