//go:build linux

package main

import (
	"slices"
	"strings"
	"testing"
)

// A wrong password must not look like an outage, because a script would wait for it to end.
func TestWrongPasswordGives77(t *testing.T) {
	t.Parallel()
	for name, secure := range securedStores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := secure(t)
			c := mountConfig(t, s)
			lines := []string{
				"run job true", "run -n job true", "run -w 5 -s job true", "run --slots 2 job true", "run --min-hold 1 job true", "lead job true",
				"status", "status job", "status --free job", "status --slots 2 job", "status --free --slots 2 job", "list", "list job*",
				"break job", "break --now job", "init", "init --force", "doctor",
			}
			if name == "zk" {
				lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, "--min-hold") })
			} else {
				handle := decode[handleLine](t, c.start("acquire", "held").Line()).Handle
				lines = append(lines, "run --every 1h job true", "acquire job", "extend --ttl 20 "+handle, "release "+handle)
			}
			if strings.HasPrefix(s.nodes, "redis") {
				lines = append(lines, "init --reconfigure", "run --best-effort job true", "status --best-effort job", "break --best-effort job")
			}
			c.rewrite(s.config(newPassword))
			for _, line := range lines {
				resultOf(c.start(strings.Fields(line)...)).check(t, 77, onEither.lacks(newPassword.password))
			}
		})
	}
}
