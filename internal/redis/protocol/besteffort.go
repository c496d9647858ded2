package protocol

import "strings"

// BestEffortUse is what clients with best effort need of a node that has no configuration. They store
// it there, so that a checked client can tell whether its configuration would shut them out. The zero
// value means that no such client is known.
type BestEffortUse struct {
	// Seen is true if the node has been used with best effort. Clients before version 0.5 do not say what
	// they need, so the other fields may still be zero.
	Seen bool
	// Needs has the settings of the first client, with the longest TTL of any client as MaxTTL.
	Needs Conf
	// Mixed is true if other clients have other settings, so that no configuration suits them all.
	Mixed bool
}

const (
	unknownNeeds = "?"
	mixedSuffix  = " mixed"
)

// String returns the form that is stored on nodes.
func (u BestEffortUse) String() string {
	switch {
	case !u.Seen:
		return ""
	case !u.Known():
		return unknownNeeds
	case u.Mixed:
		return u.Needs.String() + mixedSuffix
	}
	return u.Needs.String()
}

// ParseBestEffortUse reads what String wrote. Any other text stands for clients whose needs are unknown.
func ParseBestEffortUse(s string) BestEffortUse {
	text, mixed := strings.CutSuffix(s, mixedSuffix)
	needs, err := ParseConf(text)
	return BestEffortUse{Seen: s != "", Needs: needs, Mixed: mixed && err == nil}
}

// Known reports whether a client has said what it needs.
func (u BestEffortUse) Known() bool { return u.Needs != Conf{} }

// With returns u with one more client. The MaxTTL of needs is that client's longest TTL.
func (u BestEffortUse) With(needs Conf) BestEffortUse {
	if !u.Known() {
		return BestEffortUse{Seen: true, Needs: needs}
	}
	u.Needs.MaxTTL = max(u.Needs.MaxTTL, needs.MaxTTL)
	needs.MaxTTL = u.Needs.MaxTTL
	u.Mixed = u.Mixed || !needs.Accepts(u.Needs.String())
	return u
}
