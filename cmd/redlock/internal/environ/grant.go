package environ

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock/fence"
)

// Grant is what a command is told about the lease that it runs under.
type Grant struct {
	Name   string
	Owner  string
	Token  fence.Token
	Shared bool
	TTL    time.Duration
}

// LeaseVariables are those that a command finds its grant in. All others of env are as they
// were: they are settings of a redlock that the command starts.
var LeaseVariables = []string{
	"REDLOCK_HELD", "REDLOCK_KEY", "REDLOCK_FENCE", "REDLOCK_OWNER", "REDLOCK_TTL_MS", "REDLOCK_KEYS", "REDLOCK_FENCES",
}

// ChildEnv returns the environment of the command: env, with what an outer
// redlock said about its own lease replaced.
func (g Grant) ChildEnv(env []string) []string {
	var names, tokens []string
	for _, o := range append(OuterLeases(env), OuterLease{g.Name, g.Token, g.Shared}) {
		names, tokens = append(names, o.Name), append(tokens, o.tokenText())
	}
	child := slices.DeleteFunc(slices.Clone(env), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return slices.Contains(LeaseVariables, name)
	})
	return append(child,
		"REDLOCK_HELD=true",
		"REDLOCK_KEY="+g.Name,
		"REDLOCK_FENCE="+g.Token.String(),
		"REDLOCK_OWNER="+g.Owner,
		fmt.Sprintf("REDLOCK_TTL_MS=%d", g.TTL.Milliseconds()),
		"REDLOCK_KEYS="+encodeNames(names),
		"REDLOCK_FENCES="+strings.Join(tokens, ","),
	)
}

// encodeNames makes one printable word of names that may be any bytes: they
// are joined by commas, after percent-encoding (RFC 3986) of the comma, the
// percent sign and whatever is not a visible ASCII character.
func encodeNames(names []string) string {
	var b strings.Builder
	for i, name := range names {
		if i > 0 {
			b.WriteByte(',')
		}
		for _, c := range []byte(name) {
			if c <= ' ' || c > '~' || c == ',' || c == '%' {
				fmt.Fprintf(&b, "%%%02X", c)
			} else {
				b.WriteByte(c)
			}
		}
	}
	return b.String()
}
