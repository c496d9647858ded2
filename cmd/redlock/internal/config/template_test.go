//go:build linux

package config

import (
	"strings"
	"testing"

	"example.com/redlock/cmd/redlock/internal/exit"
)

const notExpanded = "does not expand variables"

// These files must keep working, because a password may really look like a variable.
func TestVariablesInTheFileCauseAWarning(t *testing.T) {
	t.Parallel()
	for text, key := range map[string]string{
		"nodes: redis://:${HUNTER2}@a\n":                "nodes",
		"nodes: redis://:x${hunter2:-y}z@a\n":           "nodes",
		"nodes:\n- a\n- redis://:$HUNTER2@b\n":          "nodes",
		"nodes: $HUNTER2\n":                             "nodes",
		"nodes: host=a password=$HUNTER2 dbname=shop\n": "nodes",
		"cluster: shop-$HUNTER2\n":                      "cluster",
		"tls-ca: $HUNTER2/ca.pem\n":                     "tls-ca",
		"nodes: redis://:pa$HUNTER2@a\n":                "",
		"nodes: redis://:$hunter2@a\n":                  "",
		"nodes: redis://:$HUNTER2x@a\n":                 "",
		"nodes: redis://:a${b@a\n":                      "",
		"nodes: redis://:%24{HUNTER2}@a\n":              "",
		"nodes: a # ${HUNTER2}\n":                       "",
	} {
		_, said, err := configured(t, []string{writeConfig(t, text)}, nil)
		warned := strings.Count(said, notExpanded) == 1 && strings.Contains(said, "key="+key) && strings.Contains(said, Variable(key))
		if err != nil || key == "" && said != "" || key != "" && !warned || strings.Contains(strings.ToLower(said), "hunter2") {
			t.Errorf("%q: said %q, %v; want a warning about %q", text, said, err, key)
		}
	}
}

func TestVariablesThatBreakTheFileAreNamed(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"ttl: ${TTL}\n", "best-effort: $FAST\n"} {
		if _, err := parseConfig("f", []byte(text)); exit.Code(err) != 78 || !strings.Contains(err.Error(), notExpanded) {
			t.Errorf("%q: got %v, want advice on variables", text, err)
		}
	}
}

func TestSettingsThatAreOverriddenCauseNoWarning(t *testing.T) {
	t.Parallel()
	path := writeConfig(t, "nodes: ${URL}\nnamespace:\n")
	_, said, err := configured(t, []string{path}, []string{"REDLOCK_NODES=a"}, "--namespace", "shop")
	if err != nil || said != "" {
		t.Errorf("got warning %q and error %v, want neither", said, err)
	}
}
