//go:build linux

package main

import (
	"slices"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
)

// The conformance suite accepts a backend that does not name readers, so this test requires it of our stores.
func TestEveryStoreNamesItsReaders(t *testing.T) {
	t.Parallel()
	for _, name := range append([]string{"redis"}, otherStores...) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStore(t, name)
			owners := []string{`zoë "<b>"`, "ann"}
			for _, owner := range owners {
				s.hold(t, "--shared", "--owner", owner, "report")
			}
			var text string
			awaitByCommand(t, "status names both readers", func() bool {
				text = runEnv(t, s.env(), "status", "report").stdout
				return strings.HasSuffix(text, "\n"+`  reader: "zoë \"<b>\""`+"\n"+`  reader: "ann"`+"\n")
			})
			if !strings.HasPrefix(text, "report: held by 2 readers") {
				t.Errorf("status printed %q, want it to begin with \"report: held by 2 readers\"", text)
			}
			for _, command := range []string{"status", "list"} {
				st := cliproc.Decode[statusLine](t, runEnv(t, s.env(), command, "--json", "report").stdout)
				if !slices.Equal(st.ReaderOwners, owners) || st.Readers != 2 || st.Owner != "" {
					t.Errorf("%s --json printed %+v, want the two readers %q and no owner", command, st, owners)
				}
			}
		})
	}
}
