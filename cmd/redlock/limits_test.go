//go:build linux

package main

import (
	"os"
	"strings"
	"testing"
)

func TestOversizedInputIsRefusedInFewWords(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 50_000)
	huge := writeConfig(t, "")
	if err := os.Truncate(huge, 8<<20); err != nil {
		t.Fatal(err)
	}
	withFile := func(text string) []string { return []string{"status", "--config", writeConfig(t, text)} }
	for name, c := range map[string]struct {
		args []string
		code int
		says string
	}{
		"handle":          {[]string{"release", long}, 64, "4 KiB"},
		"handle on input": {[]string{"release", "-"}, 64, "4 KiB"},
		"file":            {[]string{"status", "--config", huge}, 78, "64 KiB"},
		"CA":              {[]string{"status", "--tls-ca", huge}, 78, "4096 KiB"},
		"certificate":     {[]string{"status", "--tls-cert", huge, "--tls-key", huge}, 78, "4096 KiB"},
		"keys":            {withFile(strings.Repeat("ttl: 1\n", 300)), 78, "256 keys and values"},
		"repeated key":    {withFile(strings.Repeat("ttl: 1\n", 128)), 78, "already defined"},
		"alias cycle":     {withFile("nodes: &a [*a]"), 78, "256 keys and values"},
		"long aliases":    {withFile("nodes: [&a '%" + long + "', *a]"), 78, "64 KiB"},
		"value":           {withFile("ttl: " + long), 78, "is not a duration"},
		"password":        {withFile("ttl: redis://:" + long + "@a"), 78, "***@a"},
		"flag":            {[]string{"status", "--max-ttl", long}, 64, "is not a duration"},
		"pattern":         {[]string{"list", long}, 64, "pattern of 50000 bytes"},
		"namespace":       {[]string{"status", "--namespace", long}, 78, "namespace of 50000 bytes"},
		"cluster":         {[]string{"status", "--cluster", long + " "}, 78, "cluster of 50001 bytes"},
		"schema":          {[]string{"status", "--nodes", "postgres://127.0.0.1:1/d", "--namespace", long}, 78, "namespace of 50000 bytes"},
	} {
		r := runInProcess(t, long, c.args...)
		if r.code != c.code || !strings.Contains(r.stderr, c.says) || len(r.stderr) > 1200 {
			t.Errorf("%s: exit code %d with %d bytes, want %d with %q in at most 1200 bytes: %.150s",
				name, r.code, len(r.stderr), c.code, c.says, r.stderr)
		}
	}
}

func TestInputAtTheLimitsWorks(t *testing.T) {
	t.Parallel()
	file := writeConfig(t, strings.Repeat("#", 64<<10))
	name := (lockName(t) + strings.Repeat("n", 512))[:512]
	r := runInProcess(t, "", "acquire", "--config", file, "--owner", strings.Repeat("<", 128), name)
	r.mustSucceed(t)
	runInProcess(t, r.stdout, "release", "-").mustSucceed(t)
}

func TestAnErrorNamesOnlyTheSettingAtFault(t *testing.T) {
	t.Parallel()
	const postgres = "REDLOCK_NODES=postgres://127.0.0.1:1/d"
	for want, env := range map[string][]string{
		`option: namespace "my app" has a space`:   {"REDLOCK_NAMESPACE=my app"},
		`option: cluster "my app" has a space`:     {"REDLOCK_CLUSTER=my app"},
		`option: cluster "a|b" has a |`:            {"REDLOCK_CLUSTER=a|b"},
		"usage: a TTL of 50ms is too short":        {postgres, "REDLOCK_MAX_TTL=50ms"},
		"the option best effort is for Redis only": {postgres, "REDLOCK_BEST_EFFORT=true"},
	} {
		if r := runEnv(t, append([]string{"REDLOCK_NODES=127.0.0.1:1"}, env...), "run", "job", "true"); !strings.Contains(r.stderr, want) {
			t.Errorf("%q: got %q, want %q", env, r.stderr, want)
		}
	}
}
