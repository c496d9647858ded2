package main

import (
	"cmp"
	"log/slog"
	"strings"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/redisnode"
	"github.com/spf13/pflag"
)

// config says where and what the nodes are: every field of redlock.Options
// that can be written down. The keys of the file are the names of the flags.
type config struct {
	Nodes       store.List `yaml:"nodes"`
	Namespace   string     `yaml:"namespace"`
	Cluster     string     `yaml:"cluster"`
	PlainKeys   bool       `yaml:"plain-keys"`
	TTL         seconds    `yaml:"ttl"`
	MaxTTL      seconds    `yaml:"max-ttl"`
	Quorum      int        `yaml:"quorum"`
	NodeTimeout seconds    `yaml:"node-timeout"`
	ConnectWait seconds    `yaml:"connect-wait"`
	DriftRate   float64    `yaml:"drift-rate"`
	DriftFloor  seconds    `yaml:"drift-floor"`
	CounterOnly bool       `yaml:"counter-only"`
	BestEffort  bool       `yaml:"best-effort"`
	TLSCA       string     `yaml:"tls-ca"`
	TLSCert     string     `yaml:"tls-cert"`
	TLSKey      string     `yaml:"tls-key"`
}

func (c config) options(log *slog.Logger) (*redlock.Options, error) {
	secure, err := c.tlsConfig()
	if err != nil {
		return nil, err
	}
	return &redlock.Options{
		Namespace: c.Namespace, Cluster: c.Cluster, PlainKeys: c.PlainKeys,
		TTL: c.leaseTTL(), MaxTTL: time.Duration(c.MaxTTL), Quorum: c.Quorum,
		NodeTimeout: time.Duration(c.NodeTimeout), ConnectWait: time.Duration(c.ConnectWait),
		DriftRate: c.DriftRate, DriftFloor: time.Duration(c.DriftFloor), CounterOnly: c.CounterOnly,
		BestEffort: c.BestEffort, TLS: secure, Logger: log,
	}, nil
}

// key is the key of a lock as a shell takes it, for people who look for it on a server.
func (c config) key(name string) string {
	if c.PlainKeys {
		return ui.ShellWord(name)
	}
	var keys []string
	for _, tag := range c.hashTags() {
		keys = append(keys, ui.ShellWord(cmp.Or(c.Namespace, "redlock")+":"+tag+"{"+name+"}"))
	}
	return strings.Join(keys, " or ")
}

// hashTags is what may stand between the namespace and the name in a key. A cluster has three.
func (c config) hashTags() []string {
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

// local returns c for nodes of this process's own, which speak no TLS.
func (c config) local(urls []string) config {
	c.Nodes, c.TLSCA, c.TLSCert, c.TLSKey = urls, "", "", ""
	return c
}

// defaultTTL is longer than the library's: a command is stopped in the worst
// case, and a wrapper that dies hands over in seconds rather than in one.
const defaultTTL = 30 * time.Second

// leaseTTL is the TTL of a lease for which nobody says.
func (c config) leaseTTL() time.Duration {
	switch {
	case c.TTL != 0:
		return time.Duration(c.TTL)
	case c.MaxTTL != 0:
		return min(defaultTTL, time.Duration(c.MaxTTL))
	}
	return defaultTTL
}

// nodeFlags are the flags that every subcommand has.
type nodeFlags struct {
	config
	// nodes is parsed later: pflag repeats a value that it cannot parse.
	nodes string
	file  string
}

func (f *nodeFlags) bind(flags *pflag.FlagSet) {
	flags.StringVar(&f.nodes, "nodes", "", "the nodes' `URLs`, comma-separated, or one postgres://, etcd:// or zk:// (or REDLOCK_NODES, or a file)")
	flags.StringVar(&f.file, "config", "", "configuration `file` (default ./redlock.yaml, then /etc/redlock.yaml)")
	flags.StringVar(&f.Namespace, "namespace", "", "prefix of all keys (default redlock)")
	flags.StringVar(&f.Cluster, "cluster", "", "name of the set of nodes (default made from their addresses)")
	flags.IntVar(&f.Quorum, "quorum", 0, "how many nodes must agree (default the majority)")
	flags.Var(&f.MaxTTL, "max-ttl", "longest TTL of any client of these nodes (default 30s on Redis)")
	flags.BoolVar(&f.PlainKeys, "plain-keys", false, "use NAME itself as the key, as other Redlock clients do")
	flags.BoolVar(&f.BestEffort, "best-effort", false, "need no init and no quarantine; two may hold a lock after Redis has lost keys")
	flags.Var(&f.ConnectWait, "connect-wait", "how long to try while too few nodes answer (default 10s)")
	flags.StringVar(&f.TLSCA, "tls-ca", "", "`file` with the CA that signed the nodes' certificates (default the system's CAs)")
	flags.StringVar(&f.TLSCert, "tls-cert", "", "`file` with the certificate for nodes that want one of their clients")
	flags.StringVar(&f.TLSKey, "tls-key", "", "`file` with the key of --tls-cert")
}

// configure returns the configuration: flags beat the environment beats the file.
// set tells whether a flag was given.
func (a *app) configure(set func(flag string) bool) (config, error) {
	c, err := a.readConfig()
	if err == nil {
		err = c.readEnv(a.env, set)
	}
	if err != nil {
		return config{}, err
	}
	if unknown := unknownVariables(a.env); len(unknown) > 0 {
		a.log.Warn("unknown settings in the environment are ignored", "variables", strings.Join(unknown, ","))
	}
	// A file of variables may pass its quotes on. Such a namespace is valid, but has other locks.
	if !set("namespace") && strings.ContainsAny(environ.Get(a.env, variable("namespace")), `"'`) {
		a.log.Warn("the quotes in " + variable("namespace") + " have become part of the namespace: remove them, or its locks exclude nobody else's")
	}
	f := &a.flags
	if set("nodes") {
		if f.nodes == "" {
			// An unset variable, most likely. The file may mean other nodes.
			return config{}, exit.Configf("--nodes is empty")
		}
		if err := store.RefuseStrayKeywords(f.nodes, a.args); err != nil {
			return config{}, err
		}
		if err := c.Nodes.Parse(f.nodes); err != nil {
			return config{}, exit.Configf("--nodes: %v", err)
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

func (c config) store() *store.Kind { return store.Of(c.Nodes...) }
