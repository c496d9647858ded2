package postgres

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/jackc/pgservicefile"

	"example.com/redlock/internal/shared/lockerr"
)

// pgxVariables are the environment variables of the parameters that can make pgx reject a configuration.
var pgxVariables = map[string]string{
	"port": "PGPORT", "connect_timeout": "PGCONNECT_TIMEOUT", "target_session_attrs": "PGTARGETSESSIONATTRS",
	"service": "PGSERVICE", "servicefile": "PGSERVICEFILE",
	"sslmode": "PGSSLMODE", "sslrootcert": "PGSSLROOTCERT", "sslcert": "PGSSLCERT", "sslkey": "PGSSLKEY", "sslcertmode": "PGSSLCERTMODE",
	"channel_binding": "PGCHANNELBINDING", "require_auth": "PGREQUIREAUTH",
	"min_protocol_version": "PGMINPROTOCOLVERSION", "max_protocol_version": "PGMAXPROTOCOLVERSION",
}

// setting is the value that pgx uses for a parameter.
type setting struct {
	value string
	// origin says for a message where the user has set the value. It is empty for a default.
	origin string
	// isParameter is set if the value is in the connection string.
	isParameter bool
}

// find returns a parameter from the connection string, its service or the environment, in pgx's order. pgx does
// not expose its merged settings.
func (d dsn) find(key string) setting {
	if _, given := d.params[key]; !given {
		if service, _ := d.service(); service != nil { // explain reports a bad service
			if value, given := service.Settings[key]; given {
				return setting{value: value, origin: fmt.Sprintf("%s in the service %q", key, service.Name)}
			}
		}
	}
	return d.findOutsideService(key)
}

func (d dsn) findOutsideService(key string) setting {
	if value, given := d.params[key]; given {
		return setting{value: value, origin: "the parameter " + key, isParameter: true}
	}
	// pgx ignores all empty variables but this one.
	if value, given := os.LookupEnv(pgxVariables[key]); value != "" || given && key == "sslcertmode" {
		return setting{value: value, origin: pgxVariables[key]}
	}
	return setting{}
}

// service returns the service that d uses, or nil if it has none.
func (d dsn) service() (*pgservicefile.Service, error) {
	name := d.findOutsideService("service")
	if name.origin == "" {
		return nil, nil
	}
	path := cmp.Or(d.findOutsideService("servicefile").value, defaultServiceFile())
	file, err := pgservicefile.ReadServicefile(path)
	if err != nil { // it gives only the number of a bad line
		return nil, lockerr.BadOption("%s names the service %q, but the service file %s cannot be read: %v", name.origin, shown(name.value), shown(path), withoutPath(err))
	}
	service, err := file.GetService(name.value)
	if err != nil {
		return nil, lockerr.BadOption("%s names the service %q, which is not in %s", name.origin, shown(name.value), path)
	}
	return service, nil
}

// hasClientCertificate reports whether pgx has a client certificate for d, which it has accepted.
func (d dsn) hasClientCertificate() bool {
	if d.find("sslcertmode").value == "disable" {
		return false
	}
	cert, key := d.clientFiles()
	return cert.value != "" && key.value != ""
}

// clientFiles returns the client's certificate and key. pgx uses the default files only if both exist.
func (d dsn) clientFiles() (cert, key setting) {
	cert, key = d.find("sslcert"), d.find("sslkey")
	if defaultCert, defaultKey := defaultFile("postgresql.crt"), defaultFile("postgresql.key"); exists(defaultCert) && exists(defaultKey) {
		return cmp.Or(cert, setting{value: defaultCert}), cmp.Or(key, setting{value: defaultKey})
	}
	return cert, key
}

// defaultFile returns the path of a file in libpq's folder.
func defaultFile(name string) string {
	if runtime.GOOS == "windows" {
		return filepath.Join(os.Getenv("APPDATA"), "postgresql", name)
	}
	return filepath.Join(os.Getenv("HOME"), ".postgresql", name)
}

func defaultServiceFile() string {
	const name = ".pg_service.conf"
	home, _ := os.UserHomeDir() // without one, the file is reported as missing
	if runtime.GOOS == "windows" && (exists(defaultFile(name)) || !exists(filepath.Join(home, name))) {
		return defaultFile(name)
	}
	return filepath.Join(home, name)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
