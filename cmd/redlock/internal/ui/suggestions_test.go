package ui

import (
	"fmt"
	"strings"
	"testing"

	"example.com/redlock/internal/shared/cmdline"
)

func TestTheLogHasTheSettingsOfTheCommand(t *testing.T) {
	suggestion := cmdline.Writer{}.InNamespace("shop").Init("--force").Overriding("max-ttl", "1m").After("if it is new, ")
	const want = `if it is new, run: redlock init --force --nodes a --max-ttl 1m --best-effort=false"`
	for _, flag := range []string{"", "-v", "--json"} {
		for _, value := range []error{suggestion, fmt.Errorf("run: redlock init --force is a lock's name: %w", suggestion)} {
			var stderr strings.Builder
			c := NewConsole(&stderr, "")
			c.Verbose, c.JSON = flag == "-v", flag == "--json"
			c.Start()
			c.Commands = cmdline.Writer{}.With("nodes", "a").With("max-ttl", "5s").With("best-effort", "true")
			c.LibraryLogger().Warn("waiting", "advice", value)
			c.ShowLibraryLog()
			c.Flush()
			if got := stderr.String(); !strings.Contains(got, want) || strings.Count(got, "--nodes") != 1 {
				t.Errorf("with the flag %q the log has %s, want the command once in %s", flag, got, want)
			}
		}
	}
}
