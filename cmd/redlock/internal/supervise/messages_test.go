//go:build linux

package supervise

import (
	"fmt"
	"strings"
	"testing"
)

// The request to the guardian may hold any bytes, empty strings and nothing.
func TestStartRequest(t *testing.T) {
	t.Parallel()
	show := func(o startRequest) string {
		return fmt.Sprintf("%q %q %q %v %d", o.path, o.args, o.env, o.foreground, o.deadline)
	}
	for _, o := range []startRequest{
		{path: "/bin/\xff", args: []string{"", "a\nb", "\x80"}, env: []string{"A=", "B=\xfe"}, foreground: true, deadline: 1 << 62},
		{path: "p", args: []string{"p"}},
		{path: "p", args: []string{""}, env: []string{"A=1"}},
	} {
		var sent strings.Builder
		if err := o.write(&sent); err != nil {
			t.Fatal(err)
		}
		got, err := readStartRequest(strings.NewReader(sent.String()))
		if err != nil || show(got) != show(o) {
			t.Errorf("%v: %s, want %s", err, show(got), show(o))
		}
		if _, err := readStartRequest(strings.NewReader(sent.String()[:sent.Len()-1])); err == nil {
			t.Error("half a request was taken for one")
		}
	}
}
