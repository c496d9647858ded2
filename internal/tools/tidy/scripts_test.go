package tidy

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

func TestShellScriptsStopOnErrors(t *testing.T) {
	for _, f := range files(t, func(f *file) bool { return path.Ext(f.path) == ".sh" || f.path == ".ci/run" }) {
		if !strings.Contains(f.text, "\nset -eu") {
			t.Errorf("%s: goes on after an error: it has no set -eu", f.path)
		}
	}
}

// asksTheServer finds INFO and the ACL functions. Current servers and managed services refuse
// them in scripts.
var asksTheServer = regexp.MustCompile(`(?i)['"](info|acl)['"]|\bacl_\w+`)

// mayBeRefused is the one exception. It asks for a right that only saves time, and a server that
// refuses the question counts as saying no.
const mayBeRefused = "pcall(redis.acl_check_cmd, "

func questions(f *file) (violations []string) {
	for _, found := range asksTheServer.FindAllString(strings.ReplaceAll(f.text, mayBeRefused, ""), -1) {
		violations = append(violations, f.path+": a script must not use "+found)
	}
	return violations
}

func TestNoScriptAsksWhoTheServerIs(t *testing.T) {
	for _, f := range files(t, func(f *file) bool { return path.Ext(f.path) == ".lua" }) {
		report(t, questions(f))
	}
}

func TestQuestionsAreFound(t *testing.T) {
	lua := parse(t, "a.lua", "-- INFO follows.\ncall('info')\npcall(call, \"ACL\", 'WHOAMI')\nredis.acl_check_cmd('GET')\n")
	wantViolations(t, questions(lua), "info", "ACL", "acl_check_cmd")
}
