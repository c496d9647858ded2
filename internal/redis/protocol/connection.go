package protocol

// Connection is one connection to a node. In best-effort mode, a reply does not identify the server process, so
// the end of a connection is how a client learns that the server may have restarted.
type Connection interface {
	// Server is the address that was dialled. It changes when sentinels or a cluster name another master.
	Server() string
	// OnClose calls f, in a goroutine of its own, once the connection has ended.
	OnClose(f func())
	// Ping ends the connection if the server no longer answers, or is no longer the master. It
	// returns when that is decided.
	Ping()
	// WasDropped reports whether the connection has ended without being closed: it was reset, or was silent while
	// a new connection worked. Other clients notice that only when they next use theirs.
	WasDropped() bool
}
