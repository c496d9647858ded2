package redisnode

import (
	"errors"
	"sync/atomic"
)

var errConstantReplID = errors.New("the server's master_replid is the same in every process, so a restart or a failover would go unnoticed")

// noReplID is the master_replid of a server that only imitates the field, such as Garnet.
const noReplID = "0000000000000000000000000000000000000000"

// replIDCheck checks the assumption behind a trailer: that no two master processes share a master_replid.
type replIDCheck struct{ last atomic.Pointer[processID] }

type processID struct{ runID, replID string }

// isReused reports whether another server process has shown this replication ID.
func (c *replIDCheck) isReused(runID, replID string) bool {
	last := c.last.Load()
	return last != nil && last.replID == replID && last.runID != runID && runID != ""
}

// record takes the INFO of a hello, and reports whether its master_replid can be relied on.
func (c *replIDCheck) record(info map[string]string) bool {
	if info["role"] != "master" { // a replica shows its master's
		return true
	}
	seen := processID{info["run_id"], info["master_replid"]}
	if seen.replID == noReplID || c.isReused(seen.runID, seen.replID) {
		return false
	}
	c.last.Store(&seen)
	return true
}
