//go:build linux

package supervise

import (
	"fmt"
	"strings"
	"testing"
)

// The order to the guardian may hold any bytes, empty strings and nothing.
func TestOrder(t *testing.T) {
	t.Parallel()
	show := func(o order) string {
		return fmt.Sprintf("%q %q %q %v %d", o.path, o.argv, o.env, o.foreground, o.until)
	}
	for _, o := range []order{
		{path: "/bin/\xff", argv: []string{"", "a\nb", "\x80"}, env: []string{"A=", "B=\xfe"}, foreground: true, until: 1 << 62},
		{path: "p", argv: []string{"p"}},
		{path: "p", argv: []string{""}, env: []string{"A=1"}},
	} {
		var sent strings.Builder
		if err := o.write(&sent); err != nil {
			t.Fatal(err)
		}
		got, err := readOrder(strings.NewReader(sent.String()))
		if err != nil || show(got) != show(o) {
			t.Errorf("%v: %s, want %s", err, show(got), show(o))
		}
		if _, err := readOrder(strings.NewReader(sent.String()[:sent.Len()-1])); err == nil {
			t.Error("half an order was taken for one")
		}
	}
}
