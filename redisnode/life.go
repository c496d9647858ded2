package redisnode

import (
	"errors"
	"sync/atomic"
)

var errConstantLife = errors.New("the server's master_replid is the same in every process, so a restart or a failover would go unnoticed")

// noReplID is the master_replid of a server that only imitates the field, such as Garnet.
const noReplID = "0000000000000000000000000000000000000000"

// lifeWatch checks the assumption behind a trailer: that no two master processes share a master_replid.
type lifeWatch struct{ last atomic.Pointer[processLife] }

type processLife struct{ runID, life string }

// isReused reports whether another process has shown this life.
func (w *lifeWatch) isReused(runID, life string) bool {
	last := w.last.Load()
	return last != nil && last.life == life && last.runID != runID && runID != ""
}

// record takes the INFO of a hello, and reports whether its master_replid can be relied on.
func (w *lifeWatch) record(info map[string]string) bool {
	if info["role"] != "master" { // a replica shows its master's
		return true
	}
	seen := processLife{info["run_id"], info["master_replid"]}
	if seen.life == noReplID || w.isReused(seen.runID, seen.life) {
		return false
	}
	w.last.Store(&seen)
	return true
}
