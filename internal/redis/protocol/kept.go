package protocol

import (
	"strconv"
	"strings"
)

const (
	// MaxKeep is the longest minimum hold in milliseconds: a week.
	MaxKeep = 7 * 24 * 3600 * 1000
	// MaxKeepUntil is the same for a name that is kept until a date: contract.MaxKeepUntil.
	MaxKeepUntil = 10 * 365 * 24 * 3600 * 1000
)

// Record is what a node stores under Keyspace.Kept or, as a mark, under Keyspace.Freed.
type Record struct {
	Name string
	// Freed makes it a mark: records up to Token no longer count.
	Freed bool
	// Token and Owner come from the lease that asked to keep the name.
	Token uint64
	Owner string
	// Left is for how many more milliseconds it is stored.
	Left int64
}

// Value returns the stored form: the token, followed by a space and the owner label if there is one.
func (r Record) Value() string {
	token := strconv.FormatUint(r.Token, 10)
	if r.Owner == "" {
		return token
	}
	return token + " " + r.Owner
}

// ParseRecord reads what Value wrote. Any other value has token 0, and keeps a name all the same.
func ParseRecord(value string) Record {
	digits, owner, _ := strings.Cut(value, " ")
	token, ok := ParseNumber(digits)
	if !ok {
		return Record{}
	}
	return Record{Token: token, Owner: owner}
}

// Op returns the operation that stores the record on a node. If the record never expires or outlasts
// MaxKeepUntil, it is stored for MaxKeep. A record does not say whether it is dated, so it may be.
func (r Record) Op() Op {
	op := Op{Kind: Copy, Name: r.Name, Token: r.Token, Owner: r.Owner, TTL: max(r.Left, 1), Dated: true}
	if r.Left < 0 || r.Left > MaxKeepUntil {
		op.TTL = MaxKeep
	}
	if r.Freed {
		op.Kind = Free
	}
	return op
}
