package environ

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/fence"
)

// Grant describes the lease that a command runs under.
type Grant struct {
	Name   string
	Owner  string
	Token  fence.Token
	Shared bool
	TTL    time.Duration
	// Slot is the index of a semaphore's slot, whose lock is Name. It is nil for a plain lock.
	Slot *int
}

// LeaseVariables are the variables that describe a Grant. All other variables pass unchanged: they
// are the settings of any redlock that the command starts.
var LeaseVariables = []string{
	"REDLOCK_HELD", "REDLOCK_KEY", "REDLOCK_FENCE", "REDLOCK_OWNER", "REDLOCK_TTL_MS", "REDLOCK_KEYS", "REDLOCK_FENCES",
	"REDLOCK_SLOT",
}

// ChildEnv returns env with the variables of g, which replace those of an outer redlock. REDLOCK_KEYS
// and REDLOCK_FENCES list the outer leases, too.
func (g Grant) ChildEnv(env []string) []string {
	var names, tokens []string
	for _, o := range append(OuterLeases(env), OuterLease{g.Name, g.Token, g.Shared}) {
		names = append(names, encodeName(o.Name))
		tokens = append(tokens, o.tokenText())
	}
	child := slices.DeleteFunc(slices.Clone(env), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return slices.Contains(LeaseVariables, name)
	})
	if g.Slot != nil {
		child = append(child, "REDLOCK_SLOT="+strconv.Itoa(*g.Slot))
	}
	return append(child,
		"REDLOCK_HELD=true",
		"REDLOCK_KEY="+g.Name,
		"REDLOCK_FENCE="+g.Token.String(),
		"REDLOCK_OWNER="+g.Owner,
		fmt.Sprintf("REDLOCK_TTL_MS=%d", g.TTL.Milliseconds()),
		"REDLOCK_KEYS="+strings.Join(names, ","),
		"REDLOCK_FENCES="+strings.Join(tokens, ","),
	)
}

// encodeName makes one printable word of a name that may hold any bytes.
// Commas, percent signs and all bytes but visible ASCII are percent-encoded (RFC 3986).
func encodeName(name string) string {
	var b strings.Builder
	for _, c := range []byte(name) {
		if c <= ' ' || c > '~' || c == ',' || c == '%' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}
