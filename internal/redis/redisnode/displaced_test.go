package redisnode

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

func TestAMoveCountsForOneQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		vs := &visits{leftRunning: time.Now()}
		h := protocol.Hello{Conf: protocol.Conf{MaxTTL: time.Minute.Milliseconds()}}
		time.Sleep(89 * time.Second)
		if !vs.displaced(h) {
			t.Error("the move is forgotten during the quarantine, want it remembered")
		}
		time.Sleep(2 * time.Second)
		if vs.displaced(h) {
			t.Error("the move still counts after the quarantine, want holders to reclaim again")
		}
	})
}
