package config

import "github.com/spf13/pflag"

// Flags are the flags that every subcommand has.
type Flags struct {
	values Config
	// nodes is parsed later. It may hold passwords, and pflag prints a value that it cannot parse.
	nodes string
	file  string
}

// Bind adds the flags to a set.
func (f *Flags) Bind(flags *pflag.FlagSet) {
	flags.StringVar(&f.nodes, "nodes", "",
		"comma-separated Redis `URLs`, or one postgres://, etcd:// or zk:// URL (default from REDLOCK_NODES or the configuration file)")
	flags.StringVar(&f.file, "config", "",
		"configuration `file` of any owner, up to 64 KiB (default ./redlock.yaml, then /etc/redlock.yaml, which only you or root may own and write; "+
			"on Windows only ./redlock.yaml, of any owner)")
	flags.StringVar(&f.values.Namespace, "namespace", "",
		"`prefix` of all keys, up to 64 bytes on Redis and 40 on other stores (default redlock)")
	flags.StringVar(&f.values.Cluster, "cluster", "",
		"`name` of this set of Redis nodes, up to 64 bytes; unrelated to Redis Cluster (default derived from their addresses)")
	flags.IntVar(&f.values.Quorum, "quorum", 0, "number of Redis nodes that must agree, from a majority to all (default a majority)")
	flags.Var(&f.values.MaxTTL, "max-ttl",
		"longest TTL allowed, up to 24h; on Redis at least 2s, and in the checked mode the same for all clients "+
			"(default 30s on Redis; 24h on other stores, or with --best-effort on uninitialised servers)")
	flags.BoolVar(&f.values.PlainKeys, "plain-keys", false,
		"use NAME itself as the Redis key, as other Redlock clients do; not on Redis Cluster")
	flags.BoolVar(&f.values.BestEffort, "best-effort", false,
		"use Redis without init or quarantine; two clients may hold a lock after Redis has lost keys")
	flags.Var(&f.values.ConnectWait, "connect-wait", "how long to keep trying during an outage (default 10s)")
	flags.StringVar(&f.values.TLSCA, "tls-ca", "", "`file` with the CA that signed the nodes' certificates (default the system's CAs)")
	flags.StringVar(&f.values.TLSCert, "tls-cert", "", "`file` with the client certificate, for servers that require one; needs --tls-key")
	flags.StringVar(&f.values.TLSKey, "tls-key", "", "`file` with the private key for --tls-cert")
	flags.BoolVar(&f.values.TLSInsecure, "tls-insecure", false,
		"do not verify the nodes' certificates, which lets an attacker on the network pose as a node; not with --tls-ca")
}
