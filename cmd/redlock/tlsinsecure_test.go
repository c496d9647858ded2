//go:build linux

package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
)

// envWithoutCA has the client's certificate, but not the CA that would verify the servers.
func (c *mutualTLS) envWithoutCA(urls string, more ...string) []string {
	return append(more, "REDLOCK_NODES="+urls, "REDLOCK_TLS_CERT="+c.client.Cert, "REDLOCK_TLS_KEY="+c.client.Key)
}

// wantOutput checks the exit code of a command, and that its output matches says. A busy machine may use up the
// second that a login has, so the command is repeated if it reports a timeout instead.
func wantOutput(t *testing.T, env []string, code int, says string, args ...string) {
	t.Helper()
	pattern := regexp.MustCompile(says)
	var r result
	awaitByCommand(t, fmt.Sprintf("%q hears from its servers", args), func() bool {
		r = runEnv(t, env, args...)
		said := onEither.of(r)
		return r.code != 69 || r.code == code && pattern.MatchString(said) || !timedOut.MatchString(said)
	})
	r.check(t, code, onEither.matches(pattern))
}

var timedOut = regexp.MustCompile(`in time|i/o timeout|deadline exceeded`)

func TestTLSInsecureAcceptsAnyCertificate(t *testing.T) {
	t.Parallel()
	c := startMutualTLS(t, 1)
	env := c.envWithoutCA(c.urls)
	runEnv(t, env, "init", "--force", "--tls-insecure").mustSucceed(t)
	wantOutput(t, env, 0, "hint, tls: ", "doctor", "--tls-insecure")
	if r := runEnv(t, env, "doctor", "--tls-ca", c.ca.File); strings.Contains(r.stdout, "hint, tls: ") {
		t.Errorf("tls-ca verifies, but doctor says %q", r.stdout)
	}

	file := filepath.Join(t.TempDir(), "redlock.yaml")
	if err := os.WriteFile(file, []byte("tls-insecure: true\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	runEnv(t, env, "run", "--config", file, "n", "echo", "in").want(t, 0, "in\n")

	// A nested redlock inherits the variable, but not the flag.
	inherited := c.envWithoutCA(c.urls, "REDLOCK_TLS_INSECURE=true")
	runEnv(t, inherited, "run", "n", binary, "run", "inner", "echo", "in").want(t, 0, "in\n")
	wantOutput(t, env, 69, "tls-insecure", "run", "--tls-insecure", "n", binary, "run", "--connect-wait=1", "inner", "true")
	wantOutput(t, inherited, 69, "unknown authority", "run", "--tls-insecure=false", "--connect-wait=1", "n", "true")
	runEnv(t, inherited, "run", "--demo", "n", "echo", "in").want(t, 0, "in\n")
}

func TestAURLSkipsVerificationOfItsOwnServers(t *testing.T) {
	t.Parallel()
	c := startMutualTLS(t, 2)
	files := &redisserver.TLS{Cert: c.server.Cert, Key: c.server.Key, CA: c.ca.File}
	sentinel, err := redisserver.StartSentinel(t.Context(), redisserver.SentinelOptions{TLS: files, DownAfter: patience / 4})
	if err != nil {
		t.Fatal(err)
	}
	defer sentinel.Stop()
	cluster, err := redisserver.StartCluster(t.Context(), redisserver.ClusterOptions{TLS: files, NodeTimeout: patience})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Stop()
	server := c.servers[0].URL() + "?ssl_cert_reqs=none"
	for _, url := range []string{server, sentinel.URL() + "?verifyPeer=NONE", cluster.URL() + "?skip_verify=true"} {
		env := c.envWithoutCA(url, "REDLOCK_BEST_EFFORT=true")
		runEnv(t, env, "run", "n", "echo", "in").mustSucceed(t)
		wantOutput(t, env, 0, "hint, tls: ", "doctor")
	}
	wantOutput(t, c.envWithoutCA(server+","+c.servers[1].URL()), 69, "unknown authority", "doctor", "--best-effort")
}

func TestTLSInsecureIsRefusedIfAnythingAsksForVerification(t *testing.T) {
	t.Parallel()
	ca := certs.New(t).File
	addr := testaid.Serve(t, func(net.Conn) { t.Error("a connection was made") })
	redis, postgres := "rediss://"+addr, "postgres://u:s3cret@"+addr+"/db"
	keywords := "host=" + strings.Replace(addr, ":", " port=", 1)
	const insecure = "REDLOCK_TLS_INSECURE=true"
	for _, c := range []struct {
		url  string
		env  []string
		says string
	}{
		{redis, []string{insecure, "REDLOCK_TLS_CA=" + ca}, "tls-ca asks for verification"},
		{redis + "?skip_verify=true", []string{"REDLOCK_TLS_CA=" + ca}, "tls-ca"},
		{redis + "?ssl_cert_reqs=required", []string{insecure}, "asks for verification"},
		{"redis://" + addr, []string{insecure}, "must begin with rediss://"},
		{postgres + "?sslmode=verify-full", []string{insecure}, "ask for verification"},
		{postgres + "?sslmode=require&sslrootcert=" + ca, []string{insecure}, "ask for verification"},
		{postgres + "?sslaccept=strict", []string{insecure}, "ask for verification"},
		{postgres + "?sslcert=" + ca, []string{insecure}, "ask for verification"},
		{postgres + "?sslcert=" + ca + "&sslkey=/missing", []string{insecure}, "the key /missing cannot be read"},
		{postgres + "?sslcert=" + ca, []string{insecure, "PGSSLKEY=/missing"}, "PGSSLKEY"},
		{postgres, []string{insecure, "PGSSLMODE=verify-ca"}, "ask for verification"},
		{keywords + " listen='" + keywords + " sslmode=verify-full'", []string{insecure}, "ask for verification"},
	} {
		r := runEnv(t, append(c.env, "REDLOCK_NODES="+c.url), "status")
		r.given(c.url+" with "+strings.Join(c.env, " ")).check(t, 78, onStderr.has(c.says), onStderr.lacks("s3cret"))
	}
}
