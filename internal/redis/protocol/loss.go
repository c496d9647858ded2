package protocol

// Loss says how long the leases may last that a node has lost together with its configuration. The zero value
// means that no such loss is known. The two parts stay separate, because the quarantine for a MaxTTL depends on
// settings of the server that a client learns only afterwards.
type Loss struct {
	// MaxTTL is the configuration's, in milliseconds.
	MaxTTL int64
	// Need, unless 0, is the HelloReply.Need of an earlier change of configuration.
	Need int64
}

// Known reports whether there is a loss.
func (l Loss) Known() bool { return l.MaxTTL > 0 }

// With returns the loss that covers both l and other.
func (l Loss) With(other Loss) Loss {
	return Loss{MaxTTL: max(l.MaxTTL, other.MaxTTL), Need: max(l.Need, other.Need)}
}
