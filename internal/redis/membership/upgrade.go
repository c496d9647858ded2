package membership

import (
	"errors"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
)

// formerError is why a node does not vote whose data has our configuration, but the former
// protocol, version 1.
type formerError struct{ backend.MismatchError }

// newFormerError returns a formerError, whose text tells the user what to run.
func newFormerError() error {
	return &formerError{backend.MismatchError{Text: "the node has the data of an earlier version, and needs redlock init --reconfigure"}}
}

// Unwrap returns the public form of the error.
func (e *formerError) Unwrap() error { return &e.MismatchError }

// Remedy says how to take the node over.
func (*formerError) Remedy() string {
	return "stop the clients of the earlier version, then run redlock init --reconfigure with this client's settings (in Go: Reconfigure)"
}

// UpgradeDue marks the error for the command, which prints the line to run.
func (*formerError) UpgradeDue() {}

// IsFormer reports whether a takeover is all that the node needs.
func IsFormer(err error) bool {
	_, ok := errors.AsType[*formerError](err)
	return ok
}

// FormerConf returns the configuration that a node of protocol 1 will have after its takeover.
// It is nil for any other guard.
func FormerConf(guard string) *protocol.Conf {
	shown, ok := protocol.ParseFormerGuard(guard)
	conf := ConfOf(shown.Conf)
	if !ok || conf == nil {
		return nil
	}
	conf.Protocol = protocol.Version
	return conf
}
