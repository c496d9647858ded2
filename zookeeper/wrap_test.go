package zookeeper

import (
	"encoding/binary"
	"hash/adler32"
	"math"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/internal/shared/contract"
)

// wornSnapshot is a snapshot file in which /worn/job has all but used its sequence numbers up.
func wornSnapshot() []byte {
	file := []byte("ZKSN")
	put := func(values ...any) {
		for _, v := range values {
			file, _ = binary.Append(file, binary.BigEndian, v)
		}
	}
	put(int32(2), int64(-1), int32(0), int32(0)) // version, database, sessions, ACLs
	for _, path := range []string{"", "/zookeeper", "/zookeeper/config", "/zookeeper/quota", "/worn", "/worn/job"} {
		var stat struct {
			Czxid, Mzxid, Ctime, Mtime  int64
			Version, Cversion, Aversion int32
			Owner, Pzxid                int64
		}
		if path == "/worn/job" {
			stat.Cversion = math.MaxInt32 - 2
		}
		put(int32(len(path)), []byte(path), int32(0), int64(-1), stat) // no data, open to all
	}
	put(int32(1), byte('/'))
	put(int64(adler32.Checksum(file)), int32(1), byte('/'))
	return file
}

func TestOrderSurvivesTheEndOfTheSequence(t *testing.T) {
	s := parallelSetup(t)
	s.base = "/worn"
	c := s.client()
	holder := s.hold(c, job(lasting))
	var waiters []func(error) contract.Lease
	for range 9 {
		waiters = append(waiters, s.enqueue(c, job(lasting)))
	}
	if last := s.entries(c, 10)[9].node; !strings.HasSuffix(last, "lock-2147483647") && !strings.Contains(last, "lock--") {
		t.Fatalf("the sequence has not reached its end: %s", last)
	}
	for _, result := range waiters {
		holder = s.handOver(holder, result)
	}
	s.release(holder)
}

// handOver releases a lease, and returns that of a waiter.
func (s *setup) handOver(holder contract.Lease, result func(error) contract.Lease) contract.Lease {
	s.Helper()
	s.release(holder)
	next := result(nil)
	if next.Token() <= holder.Token() {
		s.Errorf("token %d came after %d", next.Token(), holder.Token())
	}
	return next
}

// Real servers give negative numbers only by a race, so the nodes are named by hand.
func TestNegativeNumbersStandInOrderOfCreation(t *testing.T) {
	s := parallelSetup(t)
	nodes := []string{"c-lock-2147483646", "b-lock--2147483647", "d-lock--000000001", "a-lock--2147483648"}
	for _, node := range nodes {
		s.plant(s.base+"/job/"+node, zk.FlagEphemeral)
	}
	for i, e := range s.entries(s.client(), len(nodes)) {
		if e.node != nodes[i] {
			t.Errorf("entry %d is %s, want %s", i, e.node, nodes[i])
		}
	}
}
