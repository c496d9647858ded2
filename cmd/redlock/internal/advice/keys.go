package advice

import (
	"cmp"
	"strings"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lists"
)

// ForKeyWithoutTTL returns what to do about a key that has no TTL.
func (a Advisor) ForKeyWithoutTTL(st redlock.Status) string {
	const ifStopped = "if its holder is no longer running, "
	switch kind := a.Config.Store(); {
	case st.Foreign && kind != store.Redis:
		return "another client of " + kind.String() + " wrote it: have that program release it"
	case st.Foreign:
		return foreignRemedy(a.Config, st.Name)
	case strings.Contains(st.Name, "\x00"):
		return ifStopped + "use Locker.Break, because no shell can pass this name"
	}
	return ifStopped + a.Commands.BreakNow(st.Name).String()
}

// foreignRemedy returns what to do about another program's key in the place of a lock.
func foreignRemedy(c config.Config, name string) string {
	const rename = "; if it is an application's data, use another name in all clients"
	key := lockKey(c, name)
	if c.PlainKeys {
		return "if the key " + key + " is the lock of another client, wait for its release (redis-py's locks have no TTL by default)" + rename
	}
	return "another program wrote the key " + key + ", which is not a lease: have that program release it" + rename
}

// lockKey returns the key of a lock, quoted for a shell, for people who look for it on a server.
func lockKey(c config.Config, name string) string {
	if c.PlainKeys {
		return cmdline.ShellWord(name)
	}
	var keys []string
	for _, tag := range hashTags(c) {
		keys = append(keys, cmdline.ShellWord(cmp.Or(c.Namespace, "redlock")+":"+tag+"{"+name+"}"))
	}
	return strings.Join(keys, " or ")
}

// hashTags returns the hash tags that may appear between the namespace and the name in a key. A Redis Cluster counts
// as three nodes, each with its own.
func hashTags(c config.Config) []string {
	if len(c.Nodes) != 1 {
		return []string{""}
	}
	nodes, err := redisnode.Open(c.Nodes[0], nil) // it connects to nothing
	if err != nil || nodes[0].HashTag() == "" {
		return []string{""}
	}
	return lists.Map(nodes, func(n *redisnode.Node) string { return n.HashTag() + ":" })
}
