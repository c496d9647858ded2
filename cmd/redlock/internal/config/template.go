package config

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
)

// noExpansion is the cause of all problems with a variable in the file.
const noExpansion = "the configuration file does not expand variables"

// variableReference matches ${NAME} anywhere. It matches $NAME only in capitals and between separators, because many
// generated passwords contain a dollar sign.
var variableReference = regexp.MustCompile(`\$\{[A-Za-z_]\w*(:?[-?][^}]*)?\}|(^|[-:/@=,. ])\$[A-Z_][A-Z0-9_]+($|[-:/@?&,. ])`)

// hasVariable reports whether a value, or an item of a list, seems to refer to an environment variable.
func hasVariable(n *yaml.Node) bool {
	n = cmp.Or(n.Alias, n)
	return variableReference.MatchString(n.Value) || slices.ContainsFunc(n.Content, hasVariable)
}

// isEmpty reports whether a value is null or an empty string.
func isEmpty(n *yaml.Node) bool { return isNull(n) || cmp.Or(n.Alias, n).Value == "" }

// checkTemplate looks for what a template has failed to fill in, in the text of a valid file. A namespace that is empty
// or has a $ is an error, because it would work and select other locks. A variable in another value causes a warning, because
// it may be meant as written. No value is quoted, because what looks like a variable may be a real password.
func (l Loader) checkTemplate(path string, text []byte, given func(flag string) bool) error {
	settings, _ := decodeSettings(text) // parseConfig has accepted it
	for _, key := range configKeys() {
		value, present := settings[key]
		overridden := given(key) || environ.Get(l.Env, Variable(key)) != ""
		remedy := "write the value itself, or set " + Variable(key)
		switch {
		case !present || overridden:
		case key == "namespace" && isEmpty(&value):
			return exit.Configf("%s: line %d: namespace %s", path, value.Line, emptyNamespace)
		case key == "namespace" && strings.Contains(cmp.Or(value.Alias, &value).Value, "$"):
			return exit.Configf("%s: line %d: namespace has a $, but %s: %s", path, value.Line, noExpansion, remedy)
		case !hasVariable(&value):
		case key == "nodes":
			remedy += "; if the $ is part of a password in a URL, write it as %24"
			fallthrough
		default:
			l.Log.Warn(noExpansion, "file", path, "key", key, "remedy", remedy)
		}
	}
	return nil
}
