// Package advice tells people what to do about an error, often as a line to paste into a shell.
package advice

import (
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
	case a.Config.Store() != store.Redis:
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
