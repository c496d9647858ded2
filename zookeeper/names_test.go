package zookeeper

import (
	"crypto/tls"
	"errors"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
)

func TestURLs(t *testing.T) {
	for _, c := range []struct{ url, namespace, want string }{
		{"zk://a", "", "a:2181/redlock"},
		{"zk://a/", "n", "a:2181/n"},
		{"zks://u:p,q@a:1,[::1],a:1/x/y/?names=kazoo", "", "a:1,[::1]:2181/x/y"},
		{"zk://a/x%20y", "n", "a:2181/x y/n"},
	} {
		s, _, err := newStore(c.url, &redlock.Options{Namespace: c.namespace})
		if err != nil || s.Name()+s.base != c.want {
			t.Errorf("%s is not %s: %v", c.url, c.want, err)
		}
	}
	for _, rest := range []string{
		"", "@", "@a,", "@a:0", "@a:65536", "@a//x", "@a/..", "@a/%", "@a?names=x", "@a#x", "/x@a", "%@a",
		"@a/" + strings.Repeat("x", longestBase),
	} {
		if _, err := Open(t.Context(), "zk://u:secret"+rest, nil); !errors.Is(err, lockerr.ErrBadOption) || strings.Contains(err.Error(), "secret") {
			t.Errorf("Open with %q after the password returned %v, want ErrBadOption without the password", rest, err)
		}
	}
	if _, err := Open(t.Context(), "zk://a", &redlock.Options{TLS: &tls.Config{}}); !errors.Is(err, lockerr.ErrBadOption) {
		t.Errorf("TLS settings for plain text: got %v, want ErrBadOption", err)
	}
}

func TestPathsAreStable(t *testing.T) {
	for name, want := range map[string]string{
		"invoice/42": "/invoice/42", "a b:é.": "/a b:é.", "/": "/%/%", "%": "/%25", "./..": "/%2E/.%2E",
		"\x00\xff\u0085": "/%00%FF%C2%85", "\U0001F512": "/%F0%9F%94%92", "lock-0000000001": "/lock-000000000%31",
	} {
		if got := pathOf("", name); got != want {
			t.Errorf("the path of %q is %s, want %s", name, got, want)
		}
		for part := range strings.SplitSeq(name, "/") {
			if back, ok := unescape(escape(part)); !ok || back != part {
				t.Errorf("%q comes back as %q, %v", part, back, ok)
			}
		}
	}
}
