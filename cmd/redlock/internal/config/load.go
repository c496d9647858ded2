package config

import (
	"log/slog"
	"strings"

	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/relogin"
	"example.com/redlock/cmd/redlock/internal/store"
)

// Loader puts a Config together from its three sources.
type Loader struct {
	Flags *Flags
	// Args are the arguments of the subcommand, without the flags.
	Args []string
	Env  []string
	// Paths are the files to look for without --config. The first that can be trusted is used.
	Paths []string
	// UntrustedPaths are files that any user may have created. They are only reported, if none of Paths is used.
	UntrustedPaths []string
	// SkipUnreadable ignores those of Paths that the user may not read.
	SkipUnreadable bool
	// OnFile is called with the absolute path of the file that is used, if any. It may be nil.
	OnFile func(path string)
	// OnIgnoredFile is called for each file that is found but not used. remedy is empty if --config is no help.
	OnIgnoredFile func(path, because, remedy string)
	// Log gets warnings about the settings that are ignored.
	Log *slog.Logger
}

// Load returns the settings. given reports whether a flag was given.
func (l Loader) Load(given func(flag string) bool) (Config, error) {
	c, _, err := l.LoadWithSource(given)
	return c, err
}

// LoadWithSource is Load for a subcommand that may outlive its credentials. The source of new credentials is nil
// unless the nodes come from a file.
func (l Loader) LoadWithSource(given func(flag string) bool) (Config, *relogin.Source, error) {
	c, path, err := l.readConfig(given)
	if err != nil {
		return Config{}, nil, err
	}
	if l.OnFile != nil && path != "" {
		l.OnFile(forMessages(path))
	}
	if err := c.readEnv(l.Env, given); err != nil {
		return Config{}, nil, err
	}
	l.warnOfVariables(given)
	for i, key := range configKeys() {
		if given(key) { // this clears the TTL, because each subcommand has a --ttl of its own
			c.field(i).Set(l.Flags.values.field(i))
		}
	}
	if given("nodes") {
		if err := l.readNodesFlag(&c.Nodes); err != nil {
			return Config{}, nil, err
		}
	}
	return c, l.credentialSource(path, given), nil
}

// warnOfVariables warns of variables that are probably mistakes.
func (l Loader) warnOfVariables(given func(flag string) bool) {
	if unknown := unknownVariables(l.Env); len(unknown) > 0 {
		l.Log.Warn("unknown settings in the environment are ignored", "variables", strings.Join(unknown, ","))
	}
	// An env file may leave quotes in a value. Such a namespace is valid, but holds different locks.
	if !given("namespace") && strings.ContainsAny(environ.Get(l.Env, Variable("namespace")), `"'`) {
		l.Log.Warn("the quotes in REDLOCK_NAMESPACE have become part of the namespace: remove them, or this client will not share locks with the others")
	}
}

// readNodesFlag parses --nodes into nodes.
func (l Loader) readNodesFlag(nodes *store.List) error {
	text := l.Flags.nodes
	if text == "" {
		// This is probably an unset shell variable. Falling back to the file could select different nodes.
		return exit.Configf("--nodes is empty")
	}
	if err := store.RefuseStrayKeywords(text, l.Args); err != nil {
		return err
	}
	if err := nodes.Parse(text); err != nil {
		return exit.Configf("--nodes: %v", err)
	}
	return nil
}
