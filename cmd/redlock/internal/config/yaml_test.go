//go:build linux

package config

import (
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
)

func TestSpellingsOfSettings(t *testing.T) {
	t.Parallel()
	want := Config{TTL: Seconds(20 * time.Second), Quorum: 2, PlainKeys: true}
	for _, text := range []string{
		"ttl: ' 20s'\nquorum: '2'\nplain-keys: \"true\"\ncounter-only: \"false\"\n",
		"ttl: 20s\u00a0\nquorum: 2.0\nplain-keys: yes\n",
		"\ufeff---\r\nttl: 20\r\nquorum: 0x2\r\nplain-keys: on\r\nnodes:\r\nnamespace: ~\r\n",
		"<<: {ttl: &two 2, plain-keys: true}\nttl: 20\nquorum: *two\n",
	} {
		if got, err := parseConfig("f", []byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("parseConfig(%q) = %+v, %v, want %+v", text, got, err, want)
		}
	}
	got, _, err := configured(t, nil, []string{"REDLOCK_TTL=20s\r", "REDLOCK_QUORUM= 2", "REDLOCK_PLAIN_KEYS=true "})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the environment gave %+v, %v, want %+v", got, err, want)
	}
	_, _, err = configured(t, nil, []string{`REDLOCK_TTL="20s"`})
	if err == nil || !strings.Contains(err.Error(), "quotes") {
		t.Errorf("a variable with quotes gave %v, want an error that mentions them", err)
	}
}

func TestTheManualsFileHasEverySetting(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../../docs/command.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "```yaml")
	text, _, _ = strings.Cut(text, "```")
	if _, err := parseConfig("f", []byte(text)); err != nil {
		t.Error(err)
	}
	for _, key := range configKeys() {
		if !strings.Contains(text, "\n"+key+":") {
			t.Errorf("the file in docs/command.md lacks %s", key)
		}
	}
}

func TestMistakesInTheFileAreNamed(t *testing.T) {
	t.Parallel()
	for text, says := range map[string]string{
		"nodes:\n\t- a:1\n":                   "line 2",
		"```yaml\nttl: 1\n```\n":              "cannot start any token",
		"quorum: 2\nttl:20s\n":                "line 2",
		"nodes=:hunter2@a\n":                  "key: value",
		"# \u00a0\nttl:\u00a020s\n":           "key: value",
		"nodes:\n\u00a0\u00a0- a:1\n":         "line 2",
		"max_ttl: 5\n":                        `unknown key "max_ttl": did you mean max-ttl?`,
		"Nodes: a:1\n":                        "did you mean nodes?",
		"TTL: 5\n":                            "did you mean ttl?",
		"colour: hunter2\n":                   "the keys are nodes, namespace,",
		"quorum: 2.5\n":                       `line 1: quorum "2.5" is not a whole number`,
		"ttl: &a 2.5\nquorum: *a\n":           "is not a whole number",
		"plain-keys: perhaps\n":               "is not true or false",
		"namespace: [a]\n":                    "namespace takes one value",
		"nodes: ':hunter2@a,'\n":              "empty URL",
		"ttl: 1\nttl: 2\n":                    "already defined at line 1",
		"nodes: [a:1, :6379]\n":               "did not find expected node content",
		"nodes: [a, redis://:${hunter2}@b]\n": "cannot start any token",
		"nodes: a:1\n---\nnodes: b:2\n":       "more than one document",
		"hunter2\n":                           "key: value",
	} {
		_, err := parseConfig("f", []byte(text))
		if exit.Code(err) != 78 || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q", text, err, says)
		}
	}
}

func TestKeysOfOtherClientsPointToTheURL(t *testing.T) {
	t.Parallel()
	for says, keys := range map[string][]string{
		"put it in the URL under nodes": {"password", "Password", "user", "username", "host", "port", "db", "redis_password"},
		"give the address under nodes":  {"url", "addr", "servers", "redis", "REDIS_URL"},
	} {
		for _, key := range keys {
			_, err := parseConfig("f", []byte("nodes: a\n"+key+": hunter2\n"))
			if exit.Code(err) != 78 {
				t.Fatalf("%s: got %v, want a configuration error", key, err)
			}
			// The advice must survive the masking of passwords.
			if text := store.MaskPasswords(err.Error()); text != err.Error() || !strings.Contains(text, says) || strings.Contains(text, "hunter2") {
				t.Errorf("%s: got %q, want %q", key, text, says)
			}
		}
	}
}
