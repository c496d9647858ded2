package advice

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/pflag"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/internal/redis/membership"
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
	// ReaderElsewhere is set if the reader has neither Env nor File, and may have variables for other locks instead.
	ReaderElsewhere bool
}

// databaseVariables are those of libpq's variables that say where and how to connect, and hold no secret.
var databaseVariables = []string{
	"PGHOST", "PGHOSTADDR", "PGPORT", "PGDATABASE", "PGUSER", "PGSERVICE", "PGSERVICEFILE", "PGPASSFILE",
	"PGSSLMODE", "PGSSLROOTCERT", "PGSSLCERT", "PGSSLKEY", "PGCHANNELBINDING", "PGREQUIREAUTH",
}

// Commands returns a Writer that repeats the file, the flags and the variables of c. The shell in which a command is
// pasted may lack the variables, for example if cron has mailed the message, and may be in another directory.
func (c Call) Commands() cmdline.Writer {
	w := cmdline.Writer{Namespace: option.OwnNamespace(c.Config.Namespace)}.WithIf(c.File != "" && !c.ReaderElsewhere, "config", c.File)
	if c.Config.Store() == store.Postgres {
		w = c.withDatabaseVariables(w)
	}
	defaults := maps.Collect(config.Config{}.All)
	for key, value := range c.Config.All {
		i := slices.IndexFunc(c.Flags, func(f *pflag.Flag) bool { return f.Name == key })
		asFlag := i >= 0 && c.Flags[i].Changed
		// Best effort counts even if it comes from the file, because init has to turn it off.
		given := asFlag || environ.Get(c.Env, config.Variable(key)) != "" ||
			value != defaults[key] && (c.ReaderElsewhere || key == "best-effort")
		switch {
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
	if c.ReaderElsewhere {
		w = c.withDefaults(w)
	}
	return w
}

// withDefaults names the settings that select locks or that init stores, even if they have their default values. The
// reader's own variables would otherwise apply.
func (c Call) withDefaults(w cmdline.Writer) cmdline.Writer {
	isRedis := c.Config.Store() == store.Redis
	return w.With("namespace", cmp.Or(c.Config.Namespace, option.DefaultNamespace)).
		WithIf(isRedis && c.Config.MaxTTL == 0, "max-ttl", membership.DefaultMaxTTL.String()).
		WithIf(isRedis, "plain-keys", strconv.FormatBool(c.Config.PlainKeys)).
		WithIf(isRedis, "best-effort", strconv.FormatBool(c.Config.BestEffort))
}

func (c Call) withDatabaseVariables(w cmdline.Writer) cmdline.Writer {
	for _, name := range databaseVariables {
		if value := environ.Get(c.Env, name); value != "" {
			w.Variables = append(w.Variables, cmdline.Setting{Name: name, Value: value})
		}
	}
	if environ.Get(c.Env, "PGPASSWORD") != "" {
		w.Proviso = "with the same PGPASSWORD"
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
