package advice

import (
	"cmp"
	"strings"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/redisnode"
)

// ForKeyWithoutTTL returns what to do about a key that has no TTL.
func (a Advisor) ForKeyWithoutTTL(st redlock.Status) string {
	name := ui.Printable(st.Name)
	hasNUL := strings.Contains(st.Name, "\x00")
	if !st.Foreign && !hasNUL {
		return "redlock break --now -- " + ui.ShellWord(st.Name)
	}
	if kind := a.Config.Store(); kind != store.Redis {
		return name + ": another client of " + kind.String() + " wrote it: have that program release it, or use another name"
	}
	if st.Foreign {
		return name + ": " + foreignRemedy(a.Config, st.Name)
	}
	return name + ": no shell can pass this name: use Locker.Break"
}

// foreignRemedy returns what to do about another program's key in the place of a lock.
func foreignRemedy(c config.Config, name string) string {
	key := lockKey(c, name)
	if c.PlainKeys {
		return "the key " + key + " may be a live lock of another client (redis-py's locks have no TTL by default), " +
			"or an application's data. Wait for its release, or use another name"
	}
	return "another program wrote the key " + key + ", which is not a lease: have that program release it, or use another name"
}

// lockKey returns the key of a lock, quoted for a shell, for people who look for it on a server.
func lockKey(c config.Config, name string) string {
	if c.PlainKeys {
		return ui.ShellWord(name)
	}
	var keys []string
	for _, tag := range hashTags(c) {
		keys = append(keys, ui.ShellWord(cmp.Or(c.Namespace, "redlock")+":"+tag+"{"+name+"}"))
	}
	return strings.Join(keys, " or ")
}

// hashTags returns the hash tags that may appear between the namespace and the name in a key. A Redis Cluster counts
// as three nodes, each with its own.
func hashTags(c config.Config) []string {
	if len(c.Nodes) != 1 {
		return []string{""}
	}
	nodes, err := redisnode.OpenAll(c.Nodes[0], nil) // it connects to nothing
	if err != nil || nodes[0].HashTag() == "" {
		return []string{""}
	}
	return lists.Map(nodes, func(n *redisnode.Node) string { return n.HashTag() + ":" })
}
