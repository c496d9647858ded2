package advice

import (
	"cmp"
	"strings"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/redisnode"
)

// ForEndlessKey is how to get rid of what never ends by itself.
func ForEndlessKey(st redlock.Status, c config.Config) string {
	switch key := lockKey(c, st.Name); {
	case c.Store() != store.Redis && (st.Foreign || strings.Contains(st.Name, "\x00")):
		return ui.Printable(st.Name) + ": find out who wrote it, and delete it with a client of " + c.Store().String()
	case st.Foreign:
		return ui.Printable(st.Name) + ": " + foreignRemedy(c, st.Name)
	case strings.Contains(st.Name, "\x00"):
		return ui.Printable(st.Name) + ": no shell can pass this name: use Locker.Break, or DEL its key " + key
	}
	return "redlock break --now -- " + ui.ShellWord(st.Name)
}

// foreignRemedy is what to do about a key in the place of a lock.
func foreignRemedy(c config.Config, name string) string {
	key := lockKey(c, name)
	if c.PlainKeys {
		return "the key " + key + " may be a live lock of another client (those of redis-py have no TTL by default), " +
			"or an application's data. Wait for its release, or use another name. DEL it only if you know that nobody uses it"
	}
	return "find out who writes the key " + key + ", which is no lease, and DEL it"
}

// lockKey is the key of a lock as a shell takes it, for people who look for it on a server.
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

// hashTags is what may stand between the namespace and the name in a key. A cluster has three.
func hashTags(c config.Config) []string {
	if len(c.Nodes) != 1 {
		return []string{""}
	}
	nodes, err := redisnode.OpenAll(c.Nodes[0], nil) // it connects to nothing
	if err != nil || nodes[0].HashTag() == "" {
		return []string{""}
	}
	var tags []string
	for _, n := range nodes {
		tags = append(tags, n.HashTag()+":")
	}
	return tags
}
