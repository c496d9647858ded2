package admin

import (
	"encoding/json"
	"slices"

	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
)

// historyLimit is how many configurations each list of a history keeps.
const historyLimit = 16

// history is what changes of configuration record on a node for later runs. Earlier versions neither
// write nor delete it. An entry that is missing from one of its lists can at worst cause a refusal.
type history struct {
	// Joining has the configurations for which the node was fenced as a member. The guard cannot tell us this,
	// because a removed node has the same guard, and the next fence overwrites it.
	Joining confList `json:"joining,omitempty"`
	// LeftOutOf is the last configuration that removed the node. Node names cannot tell us this if that configuration
	// has a cluster name, or includes another node of the same name.
	LeftOutOf string `json:"left_out_of,omitempty"`
	// Replaced has the configurations that were stopped before the node got its own. The node received their token
	// floor and their minimum holds.
	Replaced confList `json:"replaced,omitempty"`
}

// parseHistory reads what String wrote. Any other text is an empty history.
func parseHistory(stored string) (h history) {
	if json.Unmarshal([]byte(stored), &h) != nil {
		return history{}
	}
	return h
}

// String returns the form that nodes store.
func (h history) String() string {
	text, _ := json.Marshal(h) // lists of strings cannot fail
	return string(text)
}

// confList is a list of configurations in their stored form, with the latest addition last.
type confList []string

func (l confList) has(conf protocol.Conf) bool { return slices.Contains(l, conf.String()) }

// with returns a copy of l with conf added, and without the oldest entry if it is full.
func (l confList) with(conf protocol.Conf) confList {
	l = slices.Concat(l, confList{conf.String()})
	return l[max(0, len(l)-historyLimit):]
}

// parse returns the configurations. An entry that cannot be read is nil.
func (l confList) parse() []*protocol.Conf { return lists.Map(l, membership.ConfOf) }
