//go:build linux

package constructors

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/test/internal/fixture"
)

func TestWaysIntoPostgres(t *testing.T) {
	s := startSecurePostgres(t)
	_, port, _ := net.SplitHostPort(s.Addr())
	pair, expired := issue(t, s.ca, time.Hour), issue(t, s.ca, -time.Hour)
	verified, certificate := "sslmode=verify-full&sslrootcert="+s.ca.File, parametersOf(pair)
	own := redlock.Options{TLS: &tls.Config{RootCAs: s.ca.Pool(t)}}
	ownPair := redlock.Options{TLS: own.TLS.Clone()}
	loaded, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	fixture.Must(t, err)
	ownPair.TLS.Certificates = []tls.Certificate{loaded}
	const withPassword = ":" + password
	pgpass := writeFile(t, "pgpass", "127.0.0.1:"+port+":*:"+user+withPassword+"\n")
	services := writeFile(t, "services", "[shop]\nuser="+user+"\npassword="+password+"\n"+strings.ReplaceAll(verified, "&", "\n"))
	keywords := func(text string) address { return atURL("dbname=postgres port=" + port + " " + text) }
	byName := strings.Replace(s.at(user+withPassword, verified).URLs[0], "127.0.0.1", "localhost", 1)

	s.tryAll(t, []way{
		{name: "SCRAM with prefer", address: s.at(user + withPassword)},
		{name: "allow", address: s.at(user+withPassword, "sslmode=allow")},
		{name: "disable", address: s.at("plain"+withPassword, "sslmode=disable")},
		{name: "require with TLS 1.2", address: s.at(user+withPassword, "sslmode=require&ssl_max_protocol_version=TLSv1.2")},
		{name: "verify-ca", address: s.at(user+withPassword, "sslmode=verify-ca&sslrootcert="+s.ca.File)},
		{name: "verify-full with hostaddr", address: atURL(byName + "&hostaddr=127.0.0.1")},
		{name: "Prisma's CA", address: s.at(user+withPassword, "sslcert="+s.ca.File)},
		{name: "channel binding", address: s.at(user+withPassword, "channel_binding=require&require_auth=scram-sha-256")},
		{name: "MD5", address: s.at("legacy" + withPassword)},
		{name: "clear text", address: s.at("clear"+withPassword, verified)},
		{name: "clear text with prefer", address: s.at("clear" + withPassword)},
		{name: "clear text with disable", address: s.at("exposed"+withPassword, "sslmode=disable")},
		{name: "clear text with require_auth", address: s.at("exposed"+withPassword, "require_auth=password")},
		{name: "clear text on a socket", address: keywords("host=" + s.sockets + " user=exposed password=" + password)},
		{name: "keywords", address: keywords("host=127.0.0.1 user=" + user + " password=" + password)},
		{name: "variables", address: s.at(user), env: map[string]string{"PGPASSWORD": password, "PGSSLMODE": "verify-full", "PGSSLROOTCERT": s.ca.File}},
		{name: "pgpass", address: s.at(user), env: map[string]string{"PGPASSFILE": pgpass}},
		{name: "service", address: keywords("host=127.0.0.1 service=shop"), env: map[string]string{"PGSERVICEFILE": services}},
		{name: "socket", address: keywords("host=" + s.sockets + " user=" + user + " password=" + password)},
		{name: "peer", address: keywords("host=" + s.sockets + " user=neighbour")},
		{name: "Authenticator", address: s.at(user), options: redlock.Options{Authenticator: &vault{passwords: []string{password}}}},
		{name: "Authenticator and certificate", address: s.at("twofold", certificate), options: optionsWithSecret(nil)},
		{name: "password and certificate", address: s.at("twofold"+withPassword, verified, certificate)},
		{name: "listen", address: s.at("twofold"+withPassword, verified, certificate, listenAt(s.Addr(), verified, certificate))},
		{name: "Options.TLS", address: s.at(user + withPassword), options: own},
		{name: "Options.TLS with a certificate", address: s.at(certUser, parametersOf(expired)), options: ownPair},
		{name: "Options.TLS beside a needless, expired certificate", address: s.at(user+withPassword, parametersOf(expired)), options: own},
	})

	s.tryAll(t, []way{
		{name: "no certificate", address: s.at(certUser, verified), refusal: "requires a valid client certificate"},
		{name: "no second factor", address: s.at("twofold"+withPassword, verified), refusal: "requires a valid client certificate"},
		{name: "wrong password", address: s.at(user + ":wrong"), refusal: "password authentication failed"},
		{name: "no TLS", address: s.at(user+withPassword, "sslmode=disable"), refusal: "no encryption"},
		{name: "clear text without TLS", address: s.at("exposed" + withPassword), refusal: "plain password without TLS"},
		{name: "unwanted TLS", address: s.at("plain"+withPassword, "sslmode=require"), refusal: "SSL encryption"},
		{name: "another CA", address: s.at(user+withPassword, "sslmode=verify-ca&sslrootcert="+s.nextCA.File), refusal: "unknown authority"},
		{name: "another name", address: atURL(strings.Replace(byName, "localhost", "db.test", 1) + "&hostaddr=127.0.0.1"), refusal: "not db.test"},
		{name: "no channel binding", address: s.at("legacy"+withPassword, "channel_binding=require"), refusal: "channel binding"},
		{name: "another method", address: s.at("clear"+withPassword, "require_auth=scram-sha-256"), refusal: "require_auth"},
	})
}

// TestPostgresGetsTheClientCertificate gives a certificate in each of libpq's ways to each constructor. The
// certificate is renewed while the lock is held.
func TestPostgresGetsTheClientCertificate(t *testing.T) {
	s := startSecurePostgres(t)
	verified := "sslmode=verify-full&sslrootcert=" + s.ca.File
	sources := map[string]func(*testing.T, certs.Pair) way{
		"URL": func(_ *testing.T, p certs.Pair) way { return way{address: s.at(certUser, verified, parametersOf(p))} },
		"variables": func(_ *testing.T, p certs.Pair) way {
			return way{address: s.at(certUser, verified), env: map[string]string{"PGSSLCERT": p.Cert, "PGSSLKEY": p.Key}}
		},
		"service": func(t *testing.T, p certs.Pair) way {
			services := writeFile(t, "services", "[shop]\nsslcert="+p.Cert+"\nsslkey="+p.Key+"\n")
			return way{address: s.at(certUser, verified, "service=shop"), env: map[string]string{"PGSERVICEFILE": services}}
		},
		"home": func(t *testing.T, p certs.Pair) way {
			home := t.TempDir()
			folder := filepath.Join(home, ".postgresql")
			fixture.Must(t, os.Mkdir(folder, 0o700))
			fixture.Must(t, os.Symlink(p.Cert, filepath.Join(folder, "postgresql.crt")))
			fixture.Must(t, os.Symlink(p.Key, filepath.Join(folder, "postgresql.key")))
			return way{address: s.at(certUser, verified), env: map[string]string{"HOME": home}}
		},
		"several hosts": func(_ *testing.T, p certs.Pair) way {
			a := s.at(certUser, verified, parametersOf(p))
			return way{address: atURL(strings.Replace(a.URLs[0], s.Addr(), onHost("localhost", s.Addr())+","+s.Addr(), 1))}
		},
	}
	all := constructors{
		"Open": postgresOpen, "Open with Options.TLS": postgresOpen, "New": postgresNew, "New with New2": postgresNew2,
		"NewListening": postgresNewListening, "NewDB": postgresNewDB("pgx"), "NewDB with OpenDB2": postgresOpenDB2,
		"NewDB with pq": postgresNewDB("postgres"),
	}
	for _, constructor := range slices.Sorted(maps.Keys(all)) {
		for _, source := range slices.Sorted(maps.Keys(sources)) {
			// lib/pq has neither services nor lists of hosts, and takes the home directory from the user database.
			if strings.HasSuffix(constructor, "pq") && source != "URL" && source != "variables" {
				continue
			}
			t.Run(constructor+"/"+source, func(t *testing.T) {
				pair := issue(t, s.ca, time.Hour)
				w := sources[source](t, pair)
				w.connect = all[constructor]
				if strings.HasSuffix(constructor, "Options.TLS") {
					w.options.TLS = &tls.Config{RootCAs: s.ca.Pool(t)}
				}
				s.tryRenewing(t, w, pair)
			})
		}
	}
}

// tryRenewing tries w, and replaces its certificate with one from the next CA before it has to reconnect.
func (s securePostgres) tryRenewing(t *testing.T, w way, pair certs.Pair) {
	var renewedAt time.Time
	s.try(t, w, func(t *testing.T) {
		next := issue(t, s.nextCA, time.Hour)
		fixture.Must(t, os.Rename(next.Cert, pair.Cert))
		fixture.Must(t, os.Rename(next.Key, pair.Key))
		renewedAt = time.Now()
		s.disconnect(t)
	})
	var issuers string
	fixture.Must(t, s.admin.QueryRow(t.Context(), `SELECT coalesce(string_agg(DISTINCT issuer_dn, ' '), '')
		FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE backend_start > $1`, renewedAt).Scan(&issuers))
	renewed, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	fixture.Must(t, err)
	if want := "/CN=" + renewed.Leaf.Issuer.CommonName; issuers != want {
		t.Errorf("the new sessions have certificates from %q, want only %q", issuers, want)
	}
}

func TestDirectTLSToPostgres(t *testing.T) {
	usePostgres18(t)
	s := startSecurePostgres(t)
	const direct = "sslnegotiation=direct"
	login, pair := user+":"+password, issue(t, s.ca, time.Hour)
	own := redlock.Options{TLS: &tls.Config{RootCAs: s.ca.Pool(t)}}
	shared := redlock.Options{TLS: &tls.Config{RootCAs: s.ca.Pool(t), NextProtos: []string{"h2"}}}
	s.tryAll(t, []way{
		{name: "sslrootcert", address: s.at(login, direct, "sslmode=verify-full&sslrootcert="+s.ca.File)},
		{name: "Options.TLS", address: s.at(login, direct), options: own},
		{name: "Options.TLS and a variable", address: s.at(login), options: own, env: map[string]string{"PGSSLNEGOTIATION": "direct"}},
		{name: "Options.TLS and sslcert", address: s.at(certUser, direct, parametersOf(pair)), options: own},
		{name: "Options.TLS with another protocol", address: s.at(login, direct), options: shared},
		{name: "unverified", address: s.at(login, direct), options: redlock.Options{TLS: &tls.Config{InsecureSkipVerify: true}}},
	})
}

func parametersOf(p certs.Pair) string { return "sslcert=" + p.Cert + "&sslkey=" + p.Key }

func listenAt(host string, parameters ...string) string {
	return "listen=" + url.QueryEscape(fmt.Sprintf("postgres://%s/postgres?%s", host, strings.Join(parameters, "&")))
}

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	fixture.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
