package advice

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/option"
)

// Call is where one run of the command got its settings.
type Call struct {
	Config config.Config
	// Flags are the flags that config.Flags.Bind has added.
	Flags []*pflag.Flag
	Env   []string
	// File is the absolute path of the configuration file, or empty.
	File string
	// ReaderElsewhere is set if the reader cannot see Env, and may have variables for other locks instead.
	ReaderElsewhere bool
}

// databaseVariables are those of libpq's variables that complete a URL to an address.
var databaseVariables = []string{"PGHOST", "PGHOSTADDR", "PGPORT", "PGDATABASE", "PGUSER", "PGSERVICE", "PGSERVICEFILE"}

// Commands returns a Writer that repeats the file, the flags and the variables of c. The shell in which a command is
// pasted may lack the variables, for example if cron has mailed the message, and may be in another directory.
func (c Call) Commands() cmdline.Writer {
	w := cmdline.Writer{Namespace: c.Config.Namespace}.WithIf(c.File != "", "config", c.File)
	for key, value := range c.Config.All {
		i := slices.IndexFunc(c.Flags, func(f *pflag.Flag) bool { return f.Name == key })
		asFlag := i >= 0 && c.Flags[i].Changed
		given := asFlag || environ.Get(c.Env, config.Variable(key)) != ""
		switch {
		case key == "namespace" && c.ReaderElsewhere:
			w = w.With(key, cmp.Or(value, option.DefaultNamespace))
		case key == "best-effort" && c.Config.BestEffort: // even from the file, because init has to turn it off
			w = w.With(key, value)
		case !given, key == "ttl", key == "node-timeout": // these two concern only the call's own lease
		case i < 0:
			w.Variables = append(w.Variables, cmdline.Setting{Name: config.Variable(key), Value: value})
		case key == "nodes":
			w = withNodes(w, value, asFlag || c.ReaderElsewhere)
		case key == "tls-ca", key == "tls-cert", key == "tls-key":
			w = w.With(key, absolute(value))
		default:
			w = w.With(key, value)
		}
	}
	for _, name := range databaseVariables {
		if value := environ.Get(c.Env, name); value != "" && c.Config.Store() == store.Postgres {
			w.Variables = append(w.Variables, cmdline.Setting{Name: name, Value: value})
		}
	}
	return w
}

// withNodes adds the nodes to w. If they have a password, the reader must supply it: by hand, or else by keeping the
// variable, which also keeps it off the command line.
func withNodes(w cmdline.Writer, nodes string, byHand bool) cmdline.Writer {
	shown := store.WithoutPasswords(nodes)
	switch {
	case shown == nodes:
	case byHand:
		w.Proviso = "with the password in place of " + store.Placeholder
	default:
		w.Proviso = "with the same " + config.Variable("nodes")
		return w
	}
	return w.With("nodes", shown)
}

// absolute returns a path that works in any directory. An empty path stays empty.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}
