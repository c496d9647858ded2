//go:build linux

package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
)

// mutualTLS has servers that demand a client certificate, and a certificate that they accept.
type mutualTLS struct {
	ca             *certs.Authority
	server, client certs.Pair
	servers        []*redisserver.Server
	urls           string
}

func startMutualTLS(t *testing.T, servers int) *mutualTLS {
	t.Helper()
	need.Installed(t, need.Redis)
	c := &mutualTLS{ca: certs.New(t)}
	until := time.Now().Add(time.Hour)
	c.server, c.client = c.ca.Issue(t, until, "127.0.0.1"), c.ca.Issue(t, until)
	var urls []string
	for range servers {
		s := redisserver.StartWith(t, redisserver.Options{TLS: &redisserver.TLS{Cert: c.server.Cert, Key: c.server.Key, CA: c.ca.File}})
		c.servers, urls = append(c.servers, s), append(urls, s.URL())
	}
	c.urls = strings.Join(urls, ",")
	return c
}

// TLS can be set by flags, by the environment, which nested commands inherit, and by a file, which may use relative
// paths.
func TestTLSSettings(t *testing.T) {
	t.Parallel()
	c := startMutualTLS(t, 3)
	flags := []string{"--nodes", c.urls, "--tls-ca", c.ca.File, "--tls-cert", c.client.Cert, "--tls-key", c.client.Key}
	run(t, append([]string{"init", "--force"}, flags...)...).mustSucceed(t)
	run(t, append(flags, "run", "n", "echo", "in")...).want(t, 0, "in\n")

	env := []string{
		"REDLOCK_NODES=" + c.urls, "REDLOCK_TLS_CA=" + c.ca.File, "REDLOCK_TLS_CERT=" + c.client.Cert, "REDLOCK_TLS_KEY=" + c.client.Key,
	}
	runEnv(t, env, "run", "n", binary, "run", "inner", "echo", "in").want(t, 0, "in\n")
	runEnv(t, env, "run", "--demo", "n", "echo", "in").want(t, 0, "in\n") // its nodes speak no TLS

	dir := filepath.Dir(c.client.Cert)
	text := "nodes: " + c.urls + "\ntls-ca: " + c.ca.File + "\ntls-cert: cert.pem\ntls-key: key.pem\n"
	if err := os.WriteFile(filepath.Join(dir, "redlock.yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	runEnv(t, []string{"REDLOCK_NODES="}, "run", "--config", filepath.Join(dir, "redlock.yaml"), "n", "echo", "in").want(t, 0, "in\n")
}

// Invalid TLS settings are found before any node is contacted.
func TestBadTLSSettings(t *testing.T) {
	t.Parallel()
	ca := certs.New(t)
	pair, other := ca.Issue(t, time.Now().Add(time.Hour)), ca.Issue(t, time.Now().Add(time.Hour))
	const url = "rediss://127.0.0.1:1"
	for _, c := range []struct {
		url   string
		flags []string
		says  string
	}{
		{url, []string{"--tls-cert", pair.Cert}, "tls-cert needs tls-key"},
		{url, []string{"--tls-key", pair.Key}, "tls-key needs tls-cert"},
		{url, []string{"--tls-cert", pair.Cert, "--tls-key", other.Key}, "private key does not match"},
		{url, []string{"--tls-cert", pair.Key, "--tls-key", pair.Key}, "tls-cert, tls-key: "},
		{url, []string{"--tls-cert", "/none.pem", "--tls-key", pair.Key}, "/none.pem: no such file"},
		{url, []string{"--tls-ca", "/none.pem"}, "/none.pem: no such file"},
		{url, []string{"--tls-ca", pair.Key}, pair.Key + " has no certificate in PEM"},
		{url, []string{"--tls-ca", os.DevNull}, os.DevNull + " has no certificate in PEM"},
		{"redis://127.0.0.1:1", []string{"--tls-ca", ca.File}, "it must begin with rediss://"},
		{"unix:///none", []string{"--tls-ca", ca.File}, "it must begin with rediss://"},
	} {
		r := run(t, append([]string{"status", "--nodes", c.url}, c.flags...)...)
		r.check(t, 78, onStderr.has(c.says), onStdout.is(""))
	}
}

// A TLS problem is explained by doctor, and by every command that fails because of it.
func TestTLSErrorsAreExplained(t *testing.T) {
	t.Parallel()
	c := startMutualTLS(t, 1)
	port := strings.TrimPrefix(c.urls, "rediss://127.0.0.1:")
	for _, w := range []struct {
		url, ca, says, todo string
	}{
		{c.urls, c.ca.File, "the server requires a client certificate", "tls-cert and tls-key"},
		{c.urls, certs.New(t).File, "certificate signed by unknown authority", "tls-ca"},
		{"rediss://localhost:" + port, c.ca.File, "not valid for any names, but wanted to match localhost", "with a host that the certificate is for"},
	} {
		env := []string{"REDLOCK_NODES=" + w.url, "REDLOCK_TLS_CA=" + w.ca, "REDLOCK_CONNECT_WAIT=1"}
		for _, args := range [][]string{{"doctor"}, {"run", "n", "true"}} {
			wantOutput(t, env, 69, "(?s)"+w.says+".*o do: .*"+w.todo, args...)
		}
	}
}

// TestRenewedCertificates: a command that runs for longer than its certificates, and even
// than the authority, connects again. Half a renewal does no harm.
func TestRenewedCertificates(t *testing.T) {
	t.Parallel()
	old := startMutualTLS(t, 1)
	o, err := config.Config{TLSCA: old.ca.File, TLSCert: old.client.Cert, TLSKey: old.client.Key}.Options(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	lk, err := redlock.Open(t.Context(), []string{old.urls}, o)
	if err != nil {
		t.Fatal(err)
	}
	defer lk.Close(t.Context())
	reached := func() bool { return lk.Nodes(t.Context())[0].RunID != "" }
	reconnects := func(what string) {
		t.Helper()
		if err := old.servers[0].Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
		await.True(t, patience, what, reached)
	}
	await.True(t, patience, "the node is reached", reached)

	replace := func(path, by string) {
		if err := os.Rename(by, path); err != nil {
			t.Fatal(err)
		}
	}
	until := time.Now().Add(time.Hour)
	half := old.ca.Issue(t, until)
	replace(old.client.Cert, half.Cert)
	reconnects("the node is reached with the pair from before")

	ca := certs.New(t)
	server, client := ca.Issue(t, until, "127.0.0.1"), ca.Issue(t, until)
	replace(old.server.Cert, server.Cert)
	replace(old.server.Key, server.Key)
	replace(old.client.Cert, client.Cert)
	replace(old.client.Key, client.Key)
	replace(old.ca.File, ca.File)
	reconnects("the node is reached with all that is new")
}

// TestRefusedLoginIsExplained: a refused login says where the password goes, or that it is wrong.
func TestRefusedLoginIsExplained(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1, "--requirepass", "right")[0]
	for url, says := range map[string][2]string{
		s.URL():                       {"NOAUTH Authentication required", "put user and password into the server's URL, redis://user:password@host:6379,"},
		"redis://:wrong@" + s.Addr():  {"WRONGPASS ", "correct the user or the password in the server's URL,"},
		"redis://u:wrong@" + s.Addr(): {"WRONGPASS ", "correct the user or the password in the server's URL,"},
	} {
		for _, args := range [][]string{{"run", "n", "true"}, {"status"}, {"init"}, {"doctor"}} {
			r := runEnv(t, []string{"REDLOCK_NODES=" + url}, args...)
			r.given(url).check(t, 77,
				onEither.has(says[0]), onEither.has("o do: "+says[1]), onEither.lacks("wrong@"), onEither.lacks("not sent"))
		}
	}
}
