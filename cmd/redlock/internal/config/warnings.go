package config

import (
	"cmp"
	"regexp"
	"slices"

	"example.com/redlock/cmd/redlock/internal/environ"
	"go.yaml.in/yaml/v3"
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

// warnOfFile warns of values in a valid file that are probably mistakes. They are not errors, because they may be meant
// as written. It quotes no value, not even the name of a variable, which may be a real password.
func (l Loader) warnOfFile(path string, text []byte, given func(flag string) bool) {
	settings, _ := decodeSettings(text) // parseConfig has accepted it
	for _, key := range configKeys() {
		value, present := settings[key]
		overridden := given(key) || environ.Get(l.Env, Variable(key)) != ""
		if !present || overridden {
			continue
		}
		if hasVariable(&value) {
			remedy := "write the value itself, or set " + Variable(key)
			if key == "nodes" {
				remedy += "; if the $ is part of a password in a URL, write it as %24"
			}
			l.Log.Warn(noExpansion, "file", path, "key", key, "remedy", remedy)
		}
		// A template may have left it empty, and the default namespace has other locks than the intended one.
		if key == "namespace" && isEmpty(&value) {
			l.Log.Warn("the namespace in the configuration file is empty, so this client uses the locks of the default namespace",
				"file", path, "remedy", "fill it in, or remove the line if you mean the default, which is redlock")
		}
	}
}
