// Package inspect interprets the state of locks and nodes. It changes nothing.
//
//	inspect.go  the Inspector
//	lock.go     whether a lock is held, free or not known to be either
//	runs.go     whether a scheduled job's run has succeeded
//	slots.go    the same for the slots of a semaphore
//	nodes.go    whether enough nodes vote, and whether they fit the configuration
//	server.go   the state of the only server
//	text.go     the words for what is unusual about a lock or a node
//	outer.go    whether this process runs under the lock that it asks for
package inspect

import (
	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/store"
)

// Inspector asks the nodes of one Locker.
type Inspector struct {
	Locker *redlock.Locker
	Store  store.Kind
	// Quorum is the configured quorum. 0 means the majority.
	Quorum int
}
