package advice

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/option"
)

// sharedSettings must be the same for all clients of the nodes.
var sharedSettings = []string{"nodes", "namespace", "cluster", "quorum", "max-ttl", "plain-keys"}

// AfterInit lists the flags of a successful init that all other clients must also set.
func (a Advisor) AfterInit() string {
	if a.Config.BestEffort {
		return "Nothing was changed, because best effort needs no initialisation. For the checked mode, run init without --best-effort and " +
			config.Variable("best-effort") + "."
	}
	settings := a.sharedVariables(func(key string) bool {
		return slices.ContainsFunc(a.Flags, func(f *pflag.Flag) bool { return f.Name == key && f.Changed })
	})
	if settings == "" {
		return ""
	}
	return "Now set " + settings + " for all clients, or add these settings to their configuration files."
}

// AfterReconfigure lists everything that the clients need after a successful change. That includes the defaults,
// because the clients may have other values. removed is set if servers were left behind.
func (a Advisor) AfterReconfigure(removed bool) (lines []string) {
	settings := a.sharedVariables(func(string) bool { return true })
	lines = []string{"Now set " + settings + " for all clients of this namespace, or the same in their configuration files (in Go: Options)."}
	if removed {
		lines = append(lines, "The old servers still grant the locks of other namespaces and databases. Repeat this command for each "+
			"of them, before you update its clients.")
	}
	return lines
}

// sharedVariables returns the chosen shared settings as assignments for a shell.
func (a Advisor) sharedVariables(chosen func(key string) bool) string {
	values := maps.Collect(a.Config.All)
	values["nodes"] = store.WithoutPasswords(values["nodes"])
	values["namespace"] = cmp.Or(a.Config.Namespace, option.DefaultNamespace)
	values["max-ttl"] = fmt.Sprintf("%gs", cmp.Or(time.Duration(a.Config.MaxTTL), membership.DefaultMaxTTL).Seconds())
	var settings []string
	for _, key := range sharedSettings {
		if chosen(key) {
			settings = append(settings, cmdline.Assignment(config.Variable(key), values[key]))
		}
	}
	return strings.Join(settings, " ")
}
