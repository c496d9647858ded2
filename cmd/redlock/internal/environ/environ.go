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
