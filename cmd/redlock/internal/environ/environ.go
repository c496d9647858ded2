// Package environ handles the variables that tell a command which locks it runs under.
//
//	environ.go  looks up a variable
//	grant.go    writes the variables for a command
//	outer.go    reads those that an outer redlock has written
package environ

import (
	"slices"
	"strings"
)

// Get returns the value of a variable in env. If it is there twice, the last one counts.
func Get(env []string, key string) string {
	for _, kv := range slices.Backward(env) {
		if v, ok := strings.CutPrefix(kv, key+"="); ok {
			return v
		}
	}
	return ""
}

// IgnoringCase returns env as Windows reads it, with the names in capitals. If two names differ only in case,
// Windows finds the first. The order is therefore reversed, so that Get finds the same one.
func IgnoringCase(env []string) []string {
	folded := make([]string, 0, len(env))
	for _, kv := range slices.Backward(env) {
		name, value, _ := strings.Cut(kv, "=")
		folded = append(folded, strings.ToUpper(name)+"="+value)
	}
	return folded
}
