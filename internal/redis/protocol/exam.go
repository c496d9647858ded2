package protocol

// Exam asks a node about itself beyond what a Hello does, as an operator would.
// It changes nothing and needs no guard.
type Exam struct {
	Keys Keyspace
	// SettingsOnly asks for no more than Info and Config.
	SettingsOnly bool
	// BestEffort asks only for the sections of INFO about eviction, and accepts a refusal.
	BestEffort bool
}

// ExamReply is what a node says of itself.
type ExamReply struct {
	// Several is true if the address leads to several servers.
	Several bool
	// AlsoReplica is true if it leads to replicas besides one master.
	AlsoReplica bool
	// Unsurveyed is why that could not be found out, or empty.
	Unsurveyed string
	// Proxied is true if a proxy such as twemproxy or Envoy interprets the commands.
	Proxied bool
	// Address is where the server was found, if that is known.
	Address string
	// User is the user that has logged in at the server, if that is known.
	User string
	// Unverified is zero if the server's certificate is verified, and without TLS.
	Unverified Unverified
	// Sentinels (BehindSentinel) is what each of those in the URL has said.
	Sentinels []Naming
	// ClusterTimeout (InCluster) is the master's cluster-node-timeout in milliseconds, and 0 if it cannot
	// be read. ReplicaTimeouts has the setting of each of its replicas, by address.
	ClusterTimeout  int64
	ReplicaTimeouts map[string]int64
	// KnowsNodeIDs (InCluster) is true if the server tells the ids of its cluster's members.
	KnowsNodeIDs bool
	// Denied has the commands that the library uses and the credentials do not allow.
	Denied []Denial
	// WrongType has the node's own keys that hold the wrong type.
	WrongType []string
	// NoWrites is why the server refuses to write at present, empty if it does not.
	NoWrites string
	// Info has the fields of INFO, nil if they cannot be read.
	Info map[string]string
	// Config has the settings of CONFIG GET that Exam asks for, nil if they cannot be
	// read, which locks do not need.
	Config map[string]string
	// ConfigDenied is true if the server has CONFIG GET, but the user may not run it.
	ConfigDenied bool
}

// Naming is what one sentinel says of the master.
type Naming struct {
	// Sentinel and Master are addresses. Master is empty if Err is set.
	Sentinel, Master string
	Err              error
	// Term is as in HelloReply.
	Term string
	// Others is how many other sentinels of that master it knows.
	Others int
}

// String returns a human-readable description.
func (n Naming) String() string {
	if n.Err != nil {
		return n.Sentinel + ": " + n.Err.Error()
	}
	return n.Sentinel + " names " + n.Master
}

// Denial is a command that may not be run.
type Denial struct {
	Command string
	// OnKeys is true if it may be run, but not on the keys, or channels, of the
	// namespace.
	OnKeys bool
	// Err is the server's own text.
	Err string
}

// Unverified says why a server's certificate is not verified.
type Unverified int

const (
	// UnverifiedBySetting means that the URL or the TLS configuration turns verification off.
	UnverifiedBySetting Unverified = iota + 1
	// UnverifiedByDialer means that the user's dialer skips the standard verification. It may have its own.
	UnverifiedByDialer
)
