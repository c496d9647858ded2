// Package advice tells people what to do about an error, often as a line to paste into a shell.
package advice

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/redisnode"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Advisor gives advice about one set of nodes.
type Advisor struct {
	// Config is that of the nodes. It is zero if none were opened.
	Config config.Config
	// Flags are the flags that config.Flags.Bind has added.
	Flags []*pflag.Flag
}

// ForError says, for people, what to do about err, if that is not plain from what it says.
func (a Advisor) ForError(cmd *cobra.Command, err error) string {
	mismatch, _ := errors.AsType[*redlock.MismatchError](err)
	_, former := nodeError[interface{ TakeoverDue() }](err)
	switch {
	case errors.Is(err, exit.ErrUsage):
		about := cmd
		if cmd.Name() == "help" {
			about = cmd.Root()
		}
		return "Try '" + about.CommandPath() + " --help'."
	case a.Config.Store() != nil:
		return a.storeAdvice(cmd, err)
	case errors.Is(err, redlock.ErrUndeclared):
		return a.Declare()
	case former && errors.Is(err, redlock.ErrMismatch):
		return "Stop the clients of the earlier version, then " + a.runAdvice("redlock init --reconfigure")
	case mismatch != nil && mismatch.Cluster != "":
		return "If they are the same servers, add --cluster " + ui.ShellWord(mismatch.Cluster)
	case cmd.Name() == "doctor": // which has said it of each node
		return ""
	}
	todo := nodeRemedy(err)
	asked, _ := errors.AsType[*redlock.QuorumError](err)
	switch {
	case asked != nil && asked.Name != "" && errors.Is(err, redlock.ErrForeignKey):
		return "To do: " + foreignRemedy(a.Config, asked.Name)
	case todo != "" && errors.Is(err, redlock.ErrMismatch) && cmd.Name() == "init":
		return "To do: " + todo + "; only to change the nodes instead: redlock init --reconfigure, which stops all locks for 1.5 times the larger max-ttl"
	case todo != "":
		return "To do: " + todo
	case errors.Is(err, redlock.ErrMismatch):
		return "All clients of these nodes need the same nodes, quorum, max-ttl and kind of keys. 'redlock doctor' says what to do."
	}
	return ""
}

// storeAdvice is advice for a store, which knows its remedies itself.
func (a Advisor) storeAdvice(cmd *cobra.Command, err error) string {
	switch todo := nodeRemedy(err); {
	case cmd.Name() == "doctor":
	case todo != "":
		return "To do: " + todo
	case errors.Is(err, redlock.ErrUnfit), errors.Is(err, redlock.ErrNotPermitted):
		return "For details, " + a.runAdvice("redlock doctor")
	}
	return ""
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

// sharedSettings are the flags of which all clients of the nodes need the same.
var sharedSettings = []string{"nodes", "namespace", "cluster", "quorum", "max-ttl", "plain-keys"}

// AfterInit says after an init which of its flags other clients need as settings.
func (a Advisor) AfterInit() string {
	if a.Config.BestEffort {
		return "With best effort nothing is declared. Each client needs --best-effort, or " + config.Variable("best-effort") + "=true."
	}
	var settings []string
	for _, f := range a.Flags {
		if !f.Changed || !slices.Contains(sharedSettings, f.Name) {
			continue
		}
		value := f.Value.String()
		switch f.Name {
		case "nodes":
			value = store.WithoutPasswords(value)
		case "max-ttl":
			value = fmt.Sprintf("%gs", time.Duration(a.Config.MaxTTL).Seconds())
		}
		settings = append(settings, config.Variable(f.Name)+"="+ui.ShellWord(value))
	}
	if len(settings) == 0 {
		return ""
	}
	return "Now set " + strings.Join(settings, " ") + " for all clients, or the same in their configuration files."
}

// nodeRemedy is what to do about the first node that could not be connected to or logged in
// at, if that is known.
func nodeRemedy(err error) string {
	if known, ok := nodeError[interface{ Remedy() string }](err); ok {
		return known.Remedy()
	}
	return ""
}

// nodeError finds the first T in err, or else in the errors of its nodes.
func nodeError[T any](err error) (found T, ok bool) {
	ok = errors.As(err, any(&found))
	if q, asked := errors.AsType[*redlock.QuorumError](err); asked && !ok {
		ok = slices.ContainsFunc(q.Votes, func(v redlock.Vote) bool { return errors.As(v.Err, any(&found)) })
	}
	return found, ok
}

// Declare ends with the command that declares the nodes.
func (a Advisor) Declare() string {
	advice := "If these servers have never held locks, " + a.runAdvice("redlock init")
	if a.Config.Namespace == "" {
		return advice
	}
	return fmt.Sprintf("Check the spelling of the namespace %q: its locks exclude nobody in another. %s", a.Config.Namespace, advice)
}

// runAdvice ends with line, to be pasted into a shell. It adds the flags that say which nodes
// and how: settings from the environment and from a file are found again.
func (a Advisor) runAdvice(line string) string {
	how := ""
	for _, f := range a.Flags {
		if !f.Changed || f.Name == "best-effort" && strings.HasPrefix(line, "redlock init") {
			continue
		}
		value := f.Value.String()
		if f.Name == "nodes" {
			if value = store.WithoutPasswords(value); value != f.Value.String() {
				how = " with the password in place of " + store.Placeholder
			}
		}
		line += " " + flagWords(f, value)
	}
	return "run" + how + ": " + line
}

// flagWords writes a flag for a shell.
func flagWords(f *pflag.Flag, value string) string {
	switch {
	case f.NoOptDefVal == "":
		return "--" + f.Name + " " + ui.ShellWord(value)
	case value == f.NoOptDefVal:
		return "--" + f.Name
	}
	return "--" + f.Name + "=" + ui.ShellWord(value)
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

// ForEndlessKey is how to get rid of what never ends by itself.
func ForEndlessKey(st redlock.Status, c config.Config) string {
	switch key := lockKey(c, st.Name); {
	case c.Store() != nil && (st.Foreign || strings.Contains(st.Name, "\x00")):
		return ui.Printable(st.Name) + ": find out who wrote it, and delete it with a client of " + c.Store().Name
	case st.Foreign:
		return ui.Printable(st.Name) + ": " + foreignRemedy(c, st.Name)
	case strings.Contains(st.Name, "\x00"):
		return ui.Printable(st.Name) + ": no shell can pass this name: use Locker.Break, or DEL its key " + key
	}
	return "redlock break --now -- " + ui.ShellWord(st.Name)
}
