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
	flags.StringVar(&f.nodes, "nodes", "", "the nodes' `URLs`, comma-separated, or one postgres://, etcd:// or zk:// (or REDLOCK_NODES, or a file)")
	flags.StringVar(&f.file, "config", "", "configuration `file` (default ./redlock.yaml, then /etc/redlock.yaml)")
	flags.StringVar(&f.values.Namespace, "namespace", "", "prefix of all keys (default redlock)")
	flags.StringVar(&f.values.Cluster, "cluster", "", "name of the set of nodes (default made from their addresses)")
	flags.IntVar(&f.values.Quorum, "quorum", 0, "how many nodes must agree (default the majority)")
	flags.Var(&f.values.MaxTTL, "max-ttl", "longest TTL of any client of these nodes (default 30s on Redis)")
	flags.BoolVar(&f.values.PlainKeys, "plain-keys", false, "use NAME itself as the key, as other Redlock clients do")
	flags.BoolVar(&f.values.BestEffort, "best-effort", false, "need no init and no quarantine; two may hold a lock after Redis has lost keys")
	flags.Var(&f.values.ConnectWait, "connect-wait", "how long to try while too few nodes answer (default 10s)")
	flags.StringVar(&f.values.TLSCA, "tls-ca", "", "`file` with the CA that signed the nodes' certificates (default the system's CAs)")
	flags.StringVar(&f.values.TLSCert, "tls-cert", "", "`file` with the certificate for nodes that want one of their clients")
	flags.StringVar(&f.values.TLSKey, "tls-key", "", "`file` with the key of --tls-cert")
	flags.BoolVar(&f.values.TLSInsecure, "tls-insecure", false, "do not verify the nodes' certificates; an attacker on the network can then pose as a node")
}
