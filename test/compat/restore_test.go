//go:build linux

package compat

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/test/internal/fixture"
)

// copyOf returns a copy of a folder, for a server to write in.
func copyOf(t *testing.T, folder string) string {
	t.Helper()
	data := t.TempDir()
	fixture.Must(t, os.CopyFS(data, os.DirFS(folder)))
	return data
}

func restoreDurable(t *testing.T, folder string) servers {
	return startDurable(t, copyOf(t, folder))
}

// redisKey is a line of keys.jsonl. Unlike the files of a server, it fits any ports and addresses.
type redisKey struct {
	Master  int    `json:"master"`
	Key     string `json:"key"`
	Expires int64  `json:"expires"` // in Unix milliseconds, or 0
	Dump    []byte `json:"dump"`
}

func restoreKeys(start func(*testing.T) servers) func(*testing.T, string) servers {
	return func(t *testing.T, folder string) servers {
		s := start(t)
		for _, line := range readLines(t, folder+"/keys.jsonl") {
			k := cliproc.Decode[redisKey](t, line)
			do(t, s.masters[k.Master], "RESTORE", k.Key, fmt.Sprint(k.Expires), string(k.Dump), "ABSTTL")
		}
		return s
	}
}

// revision0 is the schema of 62b49af, with @ in place of its name. The module postgres has the only
// copy, because it is published on its own and its tests need the schema too.
const revision0 = root + "/postgres/testdata/revision0.sql"

// restorePostgres loads dump.sql, or else revision 0 and rows.sql.
func restorePostgres(t *testing.T, folder string) servers {
	var sql string
	if _, err := os.Stat(folder + "/dump.sql"); err == nil {
		sql = readText(t, folder+"/dump.sql")
	} else {
		sql = strings.ReplaceAll(readText(t, revision0), "@", `"locks_redlock"`) + readText(t, folder+"/rows.sql")
	}
	s := startPostgres(t)
	_, err := s.connectSQL(t).Exec(t.Context(), sql)
	fixture.Must(t, err)
	return s
}

func restoreZooKeeper(t *testing.T, folder string) servers {
	s, _ := startZooKeeper(t, copyOf(t, folder+"/data"))
	return s
}

// etcdListing is what etcdctl get prints as JSON.
type etcdListing struct {
	Header struct{ Revision int64 }
	KVs    []struct {
		Key, Value []byte
		Lease      clientv3.LeaseID
		Created    int64 `json:"create_revision"`
		Modified   int64 `json:"mod_revision"`
	}
}

var holdEnd = regexp.MustCompile(`"until":\d+`)

// restoreEtcd moves the end dates of minimum holds to the year 2100. The clients' clocks decide when
// such a hold is over, and they showed the true time during the recording.
func restoreEtcd(t *testing.T, folder string) servers { return restoreEtcdUntil(t, folder, year2100) }

// restoreEtcdUntil writes each key at the revisions that it had, because tokens and handles are made
// of them. Another key uses up the revisions in between. Every hold with an end date gets this one.
func restoreEtcdUntil(t *testing.T, folder string, end time.Time) servers {
	listing := cliproc.Decode[etcdListing](t, readText(t, folder+"/keys.json"))
	s := startEtcd(t)
	c, err := clientv3.NewFromURL(s.addr)
	fixture.Must(t, err)
	defer c.Close()
	granted := map[clientv3.LeaseID]bool{clientv3.NoLease: true}
	for _, k := range listing.KVs {
		if !granted[k.Lease] {
			granted[k.Lease] = true
			_, err := clientv3.RetryLeaseClient(c).LeaseGrant(t.Context(), &etcdserverpb.LeaseGrantRequest{ID: int64(k.Lease), TTL: 1800})
			fixture.Must(t, err)
		}
	}
	for revision := int64(2); revision <= listing.Header.Revision; revision++ {
		puts := []clientv3.Op{clientv3.OpPut("other", "")}
		for _, k := range listing.KVs {
			if k.Created == revision || k.Modified == revision {
				value := holdEnd.ReplaceAllString(string(k.Value), fmt.Sprint(`"until":`, end.UnixMilli()))
				puts = append(puts, clientv3.OpPut(string(k.Key), value, clientv3.WithLease(k.Lease)))
			}
		}
		_, err := c.Txn(t.Context()).Then(puts...).Commit()
		fixture.Must(t, err)
	}
	return s
}
