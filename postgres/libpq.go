package postgres

import (
	"cmp"
	"crypto/tls"
	"errors"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/internal/shared/lockerr"
)

// applyFunc applies a parameter whose value is not empty. Its error must not quote the value.
type applyFunc func(c *pgx.ConnConfig, value string) error

// libpqParameters are those that libpq handles itself, but that pgx would send to the server. Those with nil are ignored.
var libpqParameters = map[string]applyFunc{
	// Redlock detects dead connections and chooses among the hosts by itself.
	"keepalives": nil, "keepalives_idle": nil, "keepalives_interval": nil, "keepalives_count": nil, "tcp_user_timeout": nil,
	"load_balance_hosts": nil,
	// A connection is no less secure without these.
	"sslcompression": nil, "sslkeylogfile": nil, "gsslib": nil, "gssdelegation": nil,

	"fallback_application_name": useFallbackName,
	"hostaddr":                  useAddresses,

	"gssencmode":               refuseGSSEncryption,
	"requirepeer":              refusePeerCheck,
	"requiressl":               requireSSL,
	"ssl_min_protocol_version": limitTLS(raiseMinimum),
	"ssl_max_protocol_version": limitTLS(lowerMaximum),
	"sslcrl":                   refuseRevocationLists,
	"sslcrldir":                refuseRevocationLists,

	"oauth_issuer":        refuseFeature("OAuth"),
	"oauth_client_id":     refuseFeature("OAuth"),
	"oauth_client_secret": refuseFeature("OAuth"),
	"oauth_scope":         refuseFeature("OAuth"),
	"scram_client_key":    refuseFeature("SCRAM keys in place of a password"),
	"scram_server_key":    refuseFeature("SCRAM keys in place of a password"),
}

// libpqVariables are the environment variables that secure a connection in libpq, but that pgx does not read.
var libpqVariables = map[string]string{
	"gssencmode":               "PGGSSENCMODE",
	"requirepeer":              "PGREQUIREPEER",
	"requiressl":               "PGREQUIRESSL",
	"ssl_min_protocol_version": "PGSSLMINPROTOCOLVERSION",
	"ssl_max_protocol_version": "PGSSLMAXPROTOCOLVERSION",
	"sslcrl":                   "PGSSLCRL",
	"sslcrldir":                "PGSSLCRLDIR",
}

// parseAsLibpq parses d with the parameters in extra, to which it adds those that make pgx follow libpq.
func (d dsn) parseAsLibpq(extra map[string]string) (*pgxpool.Config, error) {
	if root := d.params["sslrootcert"]; d.params["sslmode"] == "disable" && root != "" && root != "system" {
		extra["sslrootcert"] = "" // the file need not exist
	}
	config, err := pgxpool.ParseConfig(d.with(extra))
	if err != nil {
		return nil, err
	}
	if addresses := config.ConnConfig.RuntimeParams["hostaddr"]; addresses != "" && isSocket(config.ConnConfig) {
		// Without a host name pgx has chosen a socket, and has therefore ignored sslmode.
		extra["host"] = addresses
		return pgxpool.ParseConfig(d.with(extra))
	}
	return config, nil
}

// applyLibpq takes libpq's own parameters out of those that c sends to the server, and applies them. It reads them from c,
// because they may come from a service file.
func (d dsn) applyLibpq(c *pgx.ConnConfig) error {
	if c.RuntimeParams["client_encoding"] == "auto" { // libpq derives it from the locale
		delete(c.RuntimeParams, "client_encoding")
	}
	for _, key := range slices.Sorted(maps.Keys(libpqParameters)) {
		apply := libpqParameters[key]
		source, value := d.lookUp(c, key)
		delete(c.RuntimeParams, key)
		if value == "" || apply == nil {
			continue
		}
		if err := apply(c, value); err != nil {
			return lockerr.BadOption("%s: %v", source, err)
		}
	}
	return nil
}

// lookUp returns the value of one of libpq's parameters, and where it comes from. As in libpq, a parameter overrides its
// variable even if it is empty, and any sslmode overrides PGREQUIRESSL.
func (d dsn) lookUp(c *pgx.ConnConfig, key string) (source, value string) {
	value, given := c.RuntimeParams[key]
	variable := libpqVariables[key]
	if given || variable == "" || key == "requiressl" && d.params["sslmode"]+os.Getenv("PGSSLMODE") != "" {
		return key, value
	}
	return variable, os.Getenv(variable)
}

func useFallbackName(c *pgx.ConnConfig, name string) error {
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], name)
	return nil
}

// useAddresses connects to an IP address in place of each host. Certificates are still checked against the host's name.
func useAddresses(c *pgx.ConnConfig, list string) error {
	hosts, addresses := split(c), strings.Split(list, ",")
	if len(hosts) != len(addresses) {
		return errors.New("give one address for each host, and name no host twice")
	}
	for _, address := range addresses {
		if _, err := netip.ParseAddr(address); err != nil && address != "" {
			return errors.New("not an IP address")
		}
	}
	replace := func(host string, port uint16) string {
		i := slices.IndexFunc(hosts, func(h *pgx.ConnConfig) bool { return h.Host == host && h.Port == port })
		return cmp.Or(addresses[i], host)
	}
	c.Host = replace(c.Host, c.Port)
	for _, f := range c.Fallbacks {
		f.Host = replace(f.Host, f.Port)
	}
	return nil
}

func refuseFeature(feature string) applyFunc {
	return func(*pgx.ConnConfig, string) error { return errors.New("there is no support for " + feature) }
}

func refuseGSSEncryption(_ *pgx.ConnConfig, mode string) error {
	if mode == "disable" || mode == "prefer" {
		return nil
	}
	return errors.New("there is no support for GSSAPI encryption, so the mode must be disable or prefer; use sslmode=verify-full to encrypt")
}

var errRevocationList = errors.New("there is no support for revocation lists")

// refuseRevocationLists accepts connections without TLS, which have no certificate to check.
func refuseRevocationLists(c *pgx.ConnConfig, _ string) error {
	if len(tlsConfigs(c)) > 0 {
		return errRevocationList
	}
	return nil
}

// refuseDefaultRevocationList fails if libpq would check the server's certificate against the list in the home
// directory, from which pgx takes only the root certificate. libpq does so only with root certificates from a file.
func (d dsn) refuseDefaultRevocationList(c *pgx.ConnConfig) error {
	hasRoots := slices.ContainsFunc(tlsConfigs(c), func(t *tls.Config) bool { return t.RootCAs != nil })
	if !hasRoots || cmp.Or(d.params["sslrootcert"], os.Getenv("PGSSLROOTCERT")) == "system" {
		return nil
	}
	list := defaultFile("root.crl")
	if !exists(list) {
		return nil
	}
	return lockerr.BadOption("%s: %v", list, errRevocationList)
}

// refusePeerCheck accepts TCP connections, for which libpq ignores requirepeer too.
func refusePeerCheck(c *pgx.ConnConfig, _ string) error {
	if slices.ContainsFunc(split(c), isSocket) {
		return errors.New("the user of the server behind a socket cannot be checked")
	}
	return nil
}

func isSocket(c *pgx.ConnConfig) bool {
	kind, _ := pgconn.NetworkAddress(c.Host, c.Port)
	return kind == "unix"
}

// requireSSL applies the old spelling of sslmode=require.
func requireSSL(c *pgx.ConnConfig, value string) error {
	if !strings.HasPrefix(value, "1") || isSocket(c) && len(c.Fallbacks) == 0 || forbidPlaintext(&c.Config) {
		return nil
	}
	return errors.New("the URL asks for a connection without TLS")
}

var tlsVersions = map[string]uint16{
	"tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13,
}

// limitTLS returns a function that applies a version to the TLS configuration of every host.
func limitTLS(limit func(*tls.Config, uint16)) applyFunc {
	return func(c *pgx.ConnConfig, name string) error {
		version, known := tlsVersions[strings.ToLower(name)]
		if !known {
			return errors.New("not a version like TLSv1.3")
		}
		for _, t := range tlsConfigs(c) {
			limit(t, version)
		}
		return nil
	}
}

// tlsConfigs returns the TLS configurations of all hosts that have one.
func tlsConfigs(c *pgx.ConnConfig) (configs []*tls.Config) {
	for _, f := range attemptsOf(&c.Config) {
		if f.TLSConfig != nil {
			configs = append(configs, f.TLSConfig)
		}
	}
	return configs
}

// raiseMinimum never goes below Go's default of TLS 1.2.
func raiseMinimum(c *tls.Config, version uint16) {
	c.MinVersion = max(c.MinVersion, version, tls.VersionTLS12)
}

func lowerMaximum(c *tls.Config, version uint16) {
	c.MaxVersion = min(cmp.Or(c.MaxVersion, version), version)
}
