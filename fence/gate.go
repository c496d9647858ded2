package fence

import (
	"errors"
	"fmt"
	"strconv"
)

var (
	// ErrStale means that the gate has been opened with a newer token. Stop working, because another
	// client has acquired the lock in the meantime. Use errors.As to get the *StaleError.
	ErrStale = errors.New("fence: the token is stale")
	// ErrNotOpen means that the gate was never opened with this token, or has lost its tokens since.
	// Acquire a new lease and start again from the resource's current state.
	ErrNotOpen = errors.New("fence: the gate was not opened with this token")
	// ErrBadToken means that a value is not a valid token, which indicates a bug in the caller.
	ErrBadToken = errors.New("fence: invalid token")
	// ErrUnknownOutcome means that a commit got no answer, for example because the connection failed, so the
	// transaction may have been committed. Do not repeat it until you have checked the data. The SQL gates and
	// the transactions of package postgres return it.
	ErrUnknownOutcome = errors.New("fence: the outcome of the commit is unknown")
)

// Claim is what a holder presents to a gate: its token, and whether its lease is shared.
type Claim struct {
	Token  Token
	Shared bool
}

// String returns a description such as "exclusive token 33".
func (c Claim) String() string {
	if c.Shared {
		return "shared token " + c.Token.String()
	}
	return "exclusive token " + c.Token.String()
}

// StaleError reports a refused token and the token that superseded it.
type StaleError struct {
	Resource string // empty if the gate has no name for it
	Claim    Claim  // the refused claim
	Seen     Claim  // the claim that superseded it
}

func (e *StaleError) Error() string {
	of := ""
	if e.Resource != "" {
		of = fmt.Sprintf(" for %q", e.Resource)
	}
	return fmt.Sprintf("fence: %v is stale%s: the gate was opened with %v", e.Claim, of, e.Seen)
}

// Is reports whether target is ErrStale.
func (e *StaleError) Is(target error) bool { return target == ErrStale }

// Gate holds the tokens of one resource and implements the rule that all gates follow. It is a plain
// value, with no synchronisation or storage of its own.
//
// To protect a new kind of resource, store a Gate with the data and update both atomically. For
// example, in an object store that supports If-Match, keep the tokens inside the object.
//
// Always use the same lock for a resource, because tokens of different locks cannot be compared.
type Gate struct {
	Exclusive Token // the highest exclusive token it was opened with
	Shared    Token // the highest shared token it was opened with
}

// Open returns the state of the gate after admitting c. If c is refused, Open returns the unchanged
// gate and a *StaleError or ErrBadToken.
//
// A shared token is admitted if it is greater than g.Exclusive. An exclusive token is admitted if it
// is at least g.Exclusive and greater than g.Shared. A holder may open the gate more than once.
//
// Open the gate before the first read. Otherwise an older holder could still write between your read
// and your write, and you would overwrite its change.
func (g Gate) Open(c Claim) (Gate, error) {
	if !c.Token.Valid() {
		return g, fmt.Errorf("%w: %v", ErrBadToken, c)
	}
	if seen, stale := g.supersededBy(c); stale {
		return g, &StaleError{Claim: c, Seen: seen}
	}
	if c.Shared {
		g.Shared = max(g.Shared, c.Token)
	} else {
		g.Exclusive = c.Token
	}
	return g, nil
}

// Check returns nil if c may use the resource now: to read, and also to write if c is exclusive. It
// returns a *StaleError if a newer claim has superseded c, and ErrNotOpen if c was never admitted.
func (g Gate) Check(c Claim) error {
	if seen, stale := g.supersededBy(c); stale {
		return &StaleError{Claim: c, Seen: seen}
	}
	opened := g.Exclusive
	if c.Shared {
		opened = g.Shared
	}
	if c.Token > opened || c.Token == 0 {
		return fmt.Errorf("%w: %v", ErrNotOpen, c)
	}
	return nil
}

// supersededBy returns the claim, if any, that supersedes c.
func (g Gate) supersededBy(c Claim) (seen Claim, stale bool) {
	switch {
	case c.Shared:
		return Claim{Token: g.Exclusive}, c.Token <= g.Exclusive
	case c.Token < g.Exclusive && g.Shared <= g.Exclusive:
		return Claim{Token: g.Exclusive}, true
	case c.Token < g.Exclusive || c.Token <= g.Shared:
		return Claim{Token: g.Shared, Shared: true}, true
	}
	return Claim{}, false
}

// Valid reports whether t is between 1 and MaxToken.
func (t Token) Valid() bool { return t > 0 && t <= MaxToken }

// ParseToken parses a token in decimal digits, as returned by Token.String or passed by `redlock run`
// in REDLOCK_FENCE. It returns ErrBadToken for any other input.
func ParseToken(s string) (Token, error) {
	n, err := strconv.ParseUint(s, 10, 64)
	t := Token(n)
	if err != nil || !t.Valid() || t.String() != s {
		return 0, fmt.Errorf("%w: %q", ErrBadToken, s)
	}
	return t, nil
}
