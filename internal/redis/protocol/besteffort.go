package protocol

import (
	"strconv"
	"strings"
)

// BestEffortUse is what clients with best effort need of a node that has no configuration. They store
// it there, so that a checked client can tell whether its configuration would shut them out. The zero
// value means that no such client is known.
type BestEffortUse struct {
	// At is when the record was written, in microseconds by the node's clock.
	At int64
	// Needs has the settings of the first client, with the longest TTL of any client as MaxTTL. It is zero
	// if there are only clients before version 0.5, which do not say what they need.
	Needs Conf
	// Mixed is true if other clients have other settings, so that no configuration suits them all.
	Mixed bool
}

const (
	day = 24 * 3600 * 1_000_000 // in microseconds
	// useLasts outlasts the pause of a weekly job. The record must expire, because a single run with best
	// effort after a restart would otherwise keep checked clients out for ever.
	useLasts = 9 * day
	// useRefresh is the age from which a client that still has these needs writes the record again.
	useRefresh = day

	unknownNeeds = "?"
	mixedSuffix  = " mixed"
)

// String returns the form that is stored on nodes.
func (u BestEffortUse) String() string {
	if !u.Seen() {
		return ""
	}
	at := strconv.FormatInt(u.At, 10) + " "
	switch {
	case !u.Known():
		return at + unknownNeeds
	case u.Mixed:
		return at + u.Needs.String() + mixedSuffix
	}
	return at + u.Needs.String()
}

// ParseBestEffortUse reads what String wrote. It returns the zero value if that has expired by now.
func ParseBestEffortUse(s string, now int64) BestEffortUse {
	digits, text, _ := strings.Cut(s, " ")
	at, ok := ParseNumber(digits)
	text, mixed := strings.CutSuffix(text, mixedSuffix)
	needs, err := ParseConf(text)
	u := BestEffortUse{At: int64(at), Needs: needs, Mixed: mixed && err == nil}
	if !ok || u.age(now) > useLasts {
		return BestEffortUse{}
	}
	return u
}

// age also counts the time by which the node's clock has gone back.
func (u BestEffortUse) age(now int64) int64 { return max(now-u.At, u.At-now) }

// Seen reports whether the node has been used with best effort.
func (u BestEffortUse) Seen() bool { return u.At != 0 }

// Known reports whether a client has said what it needs.
func (u BestEffortUse) Known() bool { return u.Needs != Conf{} }

// With returns u with one more client. The MaxTTL of needs is that client's longest TTL. A client that needs
// less than u says does not refresh it, so that the needs of clients that have stopped expire.
func (u BestEffortUse) With(needs Conf, now int64) BestEffortUse {
	next := u
	next.Needs.MaxTTL = max(u.Needs.MaxTTL, needs.MaxTTL)
	if !u.Known() || needs.Accepts(next.Needs.String()) && u.age(now) > useRefresh {
		return BestEffortUse{At: now, Needs: needs}
	}
	needs.MaxTTL = next.Needs.MaxTTL
	next.Mixed = u.Mixed || !needs.Accepts(next.Needs.String())
	if next != u {
		next.At = now
	}
	return next
}
