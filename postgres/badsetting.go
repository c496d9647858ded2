package postgres

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"example.com/redlock/internal/shared/lockerr"
)

// validValues has a value that pgx accepts for each parameter that it checks, apart from files.
var validValues = map[string]string{
	"port": "", "connect_timeout": "0", "target_session_attrs": "any", "sslmode": "disable", "sslcertmode": "disable",
	"channel_binding": "", "require_auth": "", "min_protocol_version": "", "max_protocol_version": "",
	"default_query_exec_mode": "exec", "statement_cache_capacity": "0", "description_cache_capacity": "0",
	"pool_max_conns": "1", "pool_min_conns": "0", "pool_min_idle_conns": "0", "pool_max_conn_lifetime": "0",
	"pool_max_conn_lifetime_jitter": "0", "pool_max_conn_idle_time": "0", "pool_health_check_period": "0", "pool_ping_timeout": "0",
}

// explain returns the error for settings that pgx has rejected with err. pgx's own message may quote a password,
// and does not say where a setting comes from. So explain replaces one setting after another, until pgx's reason changes.
func (d dsn) explain(err error) error {
	if !d.isWellFormed() {
		return d.malformed()
	}
	if _, err := d.service(); err != nil {
		return err
	}
	changes := func(params map[string]string) bool {
		_, other := pgxpool.ParseConfig(d.with(params))
		return reasonOf(other) != reasonOf(err)
	}
	// The order matters, because sslmode decides whether pgx reads the certificate, and sslrootcert can override sslmode.
	if changes(map[string]string{"sslcert": "", "sslkey": ""}) {
		return d.explainClientCertificate(errors.Unwrap(err))
	}
	for _, key := range slices.Sorted(maps.Keys(validValues)) {
		// The last check clears PGPORT if the bad port follows the host in a URL.
		if s := d.find(key); s.origin != "" && changes(map[string]string{key: validValues[key]}) && !changes(map[string]string{key: s.value}) {
			return lockerr.BadOption("%s has an invalid value", s.origin)
		}
	}
	if changes(map[string]string{"sslrootcert": ""}) {
		root := cmp.Or(d.find("sslrootcert"), setting{value: defaultFile("root.crt")})
		if errors.As(err, new(*fs.PathError)) {
			return lockerr.BadOption("the CA file %s cannot be read: %v", root.file(), withoutPath(err))
		}
		return lockerr.BadOption("the CA file %s has no certificate in PEM", root.file())
	}
	return d.malformed()
}

// isWellFormed reports whether pgx accepts the syntax of d. If no keys are allowed, pgx stops after that check, and
// only a syntax error has a cause.
func (d dsn) isWellFormed() bool {
	_, err := pgconn.ParseConfigWithOptions(d.with(map[string]string{"sslmode": "disable"}), pgconn.ParseConfigOptions{ConnStringAllowedKeys: []string{}})
	return errors.Unwrap(err) == nil
}

// reasonOf returns the text of pgx's error without the connection string, for comparing it with another.
func reasonOf(err error) string {
	if rejected, is := errors.AsType[*pgconn.ParseConfigError](err); is {
		bare := *rejected
		bare.ConnString = ""
		return bare.Error()
	}
	return fmt.Sprint(err)
}

// explainClientCertificate repeats pgx's cause, which quotes neither the key nor its password.
func (d dsn) explainClientCertificate(cause error) error {
	cert, key := d.clientFiles()
	_, certErr := os.ReadFile(cert.value)
	keyText, keyErr := os.ReadFile(key.value)
	switch {
	case key.value == "":
		return lockerr.BadOption("the client certificate %s has no key: set sslkey or PGSSLKEY", cert.file())
	case cert.value == "":
		return lockerr.BadOption("the key %s has no client certificate: set sslcert or PGSSLCERT", key.file())
	case certErr != nil:
		return lockerr.BadOption("the client certificate %s cannot be read: %v", cert.file(), withoutPath(certErr))
	case keyErr != nil:
		return lockerr.BadOption("the key %s cannot be read: %v", key.file(), withoutPath(keyErr))
	case bytes.Contains(keyText, []byte("-----BEGIN ENCRYPTED PRIVATE KEY-----")):
		return lockerr.BadOption("the key %s is encrypted as PKCS #8, which pgx cannot read: convert it with 'openssl pkey -traditional -aes256'", key.file())
	}
	return lockerr.BadOption("the client certificate %s cannot be used with the key %s: %v", cert.file(), key.file(), cause)
}

// misplacedSecret matches what users put in place of a name or a path: a key in PEM or its base64, a URL, or
// further settings with a password.
var misplacedSecret = regexp.MustCompile(`-----BEGIN|LS0tLS1CRUdJT|://|:[^/\\]*@|(?i:password\s*=)`)

// shown returns a name or a path for a message.
func shown(value string) string {
	if misplacedSecret.MatchString(value) {
		return "(not shown, because it may contain a password or a key)"
	}
	return value
}

// file describes a setting that names a file.
func (s setting) file() string {
	path := shown(s.value)
	if s.origin == "" || s.isParameter { // Prisma has another name for the parameter
		return path
	}
	return path + " (from " + s.origin + ")"
}

// withoutPath returns only the cause of an error about a file, for a message that names the file itself.
func withoutPath(err error) error {
	if file, is := errors.AsType[*fs.PathError](err); is {
		return file.Err
	}
	return err
}
