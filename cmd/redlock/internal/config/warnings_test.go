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
		"namespace: shop-$HUNTER2\n":                    "namespace",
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
	for text, want := range map[string]bool{
		"nodes: [${HUNTER2}]\n":                      true,
		"nodes: [a, redis://:${HUNTER2}@b]\n":        true,
		"ttl: ${TTL}\n":                              true,
		"best-effort: $FAST\n":                       true,
		"nodes: ['redis://:${HUNTER2}@b']\nttl: [\n": false,
	} {
		_, err := parseConfig("f", []byte(text))
		if exit.Code(err) != 78 || strings.Contains(err.Error(), notExpanded) != want || strings.Contains(err.Error(), "HUNTER2") {
			t.Errorf("%q: got %v, want advice on variables: %v", text, err, want)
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

func TestAnEmptyNamespaceInTheFileCausesAWarning(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"namespace:\n":         true,
		"namespace: ''\n":      true,
		"namespace: null\n":    true,
		"namespace: 'null'\n":  false,
		"namespace: redlock\n": false,
		"cluster: ''\nttl:\n":  false,
	} {
		path := writeConfig(t, text)
		_, said, err := configured(t, nil, nil, "--config", path)
		warned := strings.Contains(said, "the namespace in the configuration file is empty") && strings.Contains(said, path)
		if err != nil || warned != want || !want && said != "" {
			t.Errorf("%q: said %q, %v; want a warning: %v", text, said, err, want)
		}
	}
}
