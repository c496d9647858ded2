package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hbollon/go-edlib"

	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
)

// These match the keys under which other programs configure a server.
var (
	urlPartKey = regexp.MustCompile(`(?i)^(redis)?(password|passwd|pass|auth|user|username|host|hostname|port|db|database)$`)
	addressKey = regexp.MustCompile(`(?i)^(redis)?(urls?|uri|dsn|addrs?|address|addresses|endpoints?|servers?|hosts|node)$|^redis$`)
)

// unknownKey is the error for a key that is not a setting.
func unknownKey(key string) error {
	for _, known := range configKeys() {
		if letters(key) == letters(known) {
			return fmt.Errorf("unknown key %q: did you mean %s?", key, known)
		}
	}
	switch name := letters(key); {
	case urlPartKey.MatchString(name):
		// With a scheme, the example's password would be masked like a real one.
		return fmt.Errorf("unknown key %q: put it in the URL under nodes, as in :password@host:6379 or user:password@host:6379/0", key)
	case addressKey.MatchString(name):
		return fmt.Errorf("unknown key %q: give the address under nodes", key)
	}
	return fmt.Errorf("unknown key %q: the keys are %s", key, strings.Join(configKeys(), ", "))
}

// refuseMisspeltVariables returns an error if env has a near miss of a setting for which no flag was given. Without
// that setting we might use other locks than the user intends. Any other variable may be the application's own.
func refuseMisspeltVariables(env []string, given func(flag string) bool) error {
	if variable := Variable("config"); environ.Get(env, variable) != "" && !given("config") {
		return exit.Configf("%s is not a setting: name the file with --config", variable)
	}
	for _, kv := range env {
		name, _, _ := strings.Cut(kv, "=")
		if key := misspeltSetting(name); key != "" && !given(key) && environ.Get(env, name) != "" {
			return exit.Configf("the variable %q is not a setting: did you mean %s? If it belongs to another program, unset it for redlock",
				name, Variable(key))
		}
	}
	return nil
}

// misspeltSetting returns the key of the setting whose variable is almost name, or "".
func misspeltSetting(name string) string {
	// No setting ends in a digit, but an application may number its own variables, as in REDLOCK_NODE_1.
	if strings.TrimRight(name, "0123456789") != name || slices.Contains(environ.LeaseVariables, name) {
		return ""
	}
	typed := letters(name)
	var nearest string
	for _, key := range configKeys() {
		if name == Variable(key) {
			return ""
		}
		// Two slips turn a short word into another one, such as NODES into MODE, or REDLOCK into DEADLOCK.
		slips := 1
		if len(letters(key)) >= len("namespace") && strings.HasPrefix(typed, "REDLOCK") {
			slips = 2
		}
		want := letters(Variable(key))
		extra := utf8.RuneCountInString(typed) - len(want) // which rules out most names cheaply
		if max(extra, -extra) <= slips && edlib.OSADamerauLevenshteinDistance(typed, want) <= slips {
			nearest = key
		}
	}
	return nearest
}

var separators = strings.NewReplacer("-", "", "_", "", " ", "")

// letters returns a name in capitals and without separators, so that two spellings of it compare equal.
func letters(name string) string { return strings.ToUpper(separators.Replace(name)) }
