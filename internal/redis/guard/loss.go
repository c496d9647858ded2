package guard

import (
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// A node that has lost all its data looks new. Only a client that saw a configuration there before can tell the
// difference, so it records the loss for init. The record names its quarantine and counts only while that lasts,
// because clients of earlier versions do not delete it.

// lostTTL returns the MaxTTL that is recorded as lost for the quarantine with this nonce, or 0.
func (n *Node) lostTTL(nonce string) int64 {
	if storedNonce, millis, _ := strings.Cut(n.Loss, " "); nonce != "" && storedNonce == nonce {
		return parseMillis(millis)
	}
	return 0
}

// knownLostTTL is lostTTL for the node's present guard, together with what the sender of h knows.
func (n *Node) knownLostTTL(h protocol.Hello, v view) int64 {
	recorded := n.lostTTL(v.Nonce)
	if v.blank() {
		return max(recorded, h.LostTTL)
	}
	return recorded
}

// recordLoss stores the record for the quarantine with this nonce, if there is both a quarantine and a loss.
func (n *Node) recordLoss(nonce string, lostTTL int64) {
	if nonce != "" && lostTTL > 0 {
		n.Loss = nonce + " " + strconv.FormatInt(lostTTL, 10)
	}
}
