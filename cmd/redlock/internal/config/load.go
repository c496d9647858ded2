package config

import (
	"log/slog"
	"strings"

	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
)

// Loader puts a Config together from its three sources.
type Loader struct {
	Flags *Flags
	// Args are the arguments of the subcommand, without the flags.
	Args []string
	Env  []string
	// Paths are the files to look for without --config. The first that can be trusted counts.
	Paths []string
	// SkipUnreadable ignores those of Paths that the user may not read.
	SkipUnreadable bool
	// Log gets warnings about the settings that are ignored.
	Log *slog.Logger
}

// Load returns the configuration: flags beat the environment beats the file.
// set tells whether a flag was given.
func (l Loader) Load(set func(flag string) bool) (Config, error) {
	c, err := l.readConfig()
	if err == nil {
		err = c.readEnv(l.Env, set)
	}
	if err != nil {
		return Config{}, err
	}
	if unknown := unknownVariables(l.Env); len(unknown) > 0 {
		l.Log.Warn("unknown settings in the environment are ignored", "variables", strings.Join(unknown, ","))
	}
	// A file of variables may pass its quotes on. Such a namespace is valid, but has other locks.
	if !set("namespace") && strings.ContainsAny(environ.Get(l.Env, Variable("namespace")), `"'`) {
		l.Log.Warn("the quotes in " + Variable("namespace") + " have become part of the namespace: remove them, or its locks exclude nobody else's")
	}
	f := l.Flags
	if set("nodes") {
		if f.nodes == "" {
			// An unset variable, most likely. The file may mean other nodes.
			return Config{}, exit.Configf("--nodes is empty")
		}
		if err := store.RefuseStrayKeywords(f.nodes, l.Args); err != nil {
			return Config{}, err
		}
		if err := c.Nodes.Parse(f.nodes); err != nil {
			return Config{}, exit.Configf("--nodes: %v", err)
		}
	}
	override(set("namespace"), &c.Namespace, f.Namespace)
	override(set("cluster"), &c.Cluster, f.Cluster)
	override(set("quorum"), &c.Quorum, f.Quorum)
	override(set("max-ttl"), &c.MaxTTL, f.MaxTTL)
	override(set("ttl"), &c.TTL, 0) // each command has a --ttl of its own
	override(set("plain-keys"), &c.PlainKeys, f.PlainKeys)
	override(set("best-effort"), &c.BestEffort, f.BestEffort)
	override(set("connect-wait"), &c.ConnectWait, f.ConnectWait)
	override(set("tls-ca"), &c.TLSCA, f.TLSCA)
	override(set("tls-cert"), &c.TLSCert, f.TLSCert)
	override(set("tls-key"), &c.TLSKey, f.TLSKey)
	return c, nil
}

func override[T any](given bool, dst *T, v T) {
	if given {
		*dst = v
	}
}
