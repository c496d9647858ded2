package protocol

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Conf is what all clients of a set of nodes must agree on. It is stored on
// every node as part of the guard.
type Conf struct {
	Epoch    uint64
	Protocol int
	N, Q     int
	// MaxTTL in milliseconds.
	MaxTTL int64
	Plain  bool
	// Members names the set: MembersHash of the addresses, or a cluster name
	// chosen by the operator.
	Members string
}

// String returns the form that is stored on nodes and compared byte by byte.
func (c Conf) String() string {
	plain := 0
	if c.Plain {
		plain = 1
	}
	return fmt.Sprintf("%d|%d|%d|%d|%d|%d|%s", c.Epoch, c.Protocol, c.N, c.Q, c.MaxTTL, plain, c.Members)
}

// ParseConf reads what String wrote.
func ParseConf(s string) (Conf, error) {
	parts := strings.SplitN(s, "|", 7)
	if len(parts) != 7 {
		return Conf{}, fmt.Errorf("server: %q is not a configuration", s)
	}
	var nums [6]int64
	for i := range nums {
		n, err := strconv.ParseInt(parts[i], 10, 64)
		if err != nil || n < 0 {
			return Conf{}, fmt.Errorf("server: %q is not a configuration", s)
		}
		nums[i] = n
	}
	return Conf{
		Epoch: uint64(nums[0]), Protocol: int(nums[1]), N: int(nums[2]), Q: int(nums[3]),
		MaxTTL: nums[4], Plain: nums[5] == 1, Members: parts[6],
	}, nil
}

// Diff names the fields in which c and other differ, each with both values,
// c's first. Empty if they are equal. holder is the noun for what has stored other.
func (c Conf) Diff(other Conf, holder string) []string {
	var diff []string
	add := func(field string, mine, theirs any) {
		if mine != theirs {
			diff = append(diff, fmt.Sprintf("%s: %v here, %v on the %s", field, mine, theirs, holder))
		}
	}
	add("epoch", c.Epoch, other.Epoch)
	add("protocol", c.Protocol, other.Protocol)
	add("number of nodes", c.N, other.N)
	add("quorum", c.Q, other.Q)
	add("max TTL in ms", c.MaxTTL, other.MaxTTL)
	add("plain keys", c.Plain, other.Plain)
	add("list of nodes", c.Members, other.Members)
	return diff
}

// Accepts reports whether a client with configuration c may use a node that
// shows stored. A single node may be reached under any address: there is no other list that could
// overlap with ours.
func (c Conf) Accepts(stored string) bool {
	if theirs, err := ParseConf(stored); err == nil {
		c = c.AsAddressedBy(theirs)
	}
	return c.Matches(stored)
}

// AsAddressedBy returns c with the members of other, if both only name one node by its address.
func (c Conf) AsAddressedBy(other Conf) Conf {
	if c.N == 1 && other.N == 1 && IsMembersHash(c.Members) && IsMembersHash(other.Members) {
		c.Members = other.Members
	}
	return c
}

// Matches reports whether stored equals c. It ignores the epoch, which clients learn from the nodes.
func (c Conf) Matches(stored string) bool {
	epoch, theirs, _ := strings.Cut(stored, "|")
	_, ours, _ := strings.Cut(c.String(), "|")
	return isDigits(epoch) && theirs == ours
}

func isDigits(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

// MembersHash identifies a set of node addresses, whatever their order.
func MembersHash(addrs []string) string {
	sorted := make([]string, len(addrs))
	for i, a := range addrs {
		sorted[i] = strings.ToLower(a)
	}
	slices.Sort(sorted)
	sum := sha256.Sum256([]byte(strings.Join(sorted, "\n")))
	return hex.EncodeToString(sum[:8])
}

// IsMembersHash reports whether members may come from MembersHash.
func IsMembersHash(members string) bool {
	return len(members) == 16 && strings.Trim(members, "0123456789abcdef") == ""
}
