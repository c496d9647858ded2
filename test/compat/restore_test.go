//go:build linux

package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/testkit/redisserver"
	"example.com/redlock/testkit/zkserver"
)

// restorers start a store with the data in a folder.
var restorers = map[string]func(t *testing.T, folder string) served{
	"redis": restoreRedis, "postgres": restorePostgres, "etcd": restoreEtcd, "zk": restoreZooKeeper,
}

// copyOf returns a copy of a folder, for a server to write in.
func copyOf(t *testing.T, folder string) string {
	t.Helper()
	data := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(data, os.DirFS(folder)); err != nil {
		t.Fatal(err)
	}
	return data
}

func restoreRedis(t *testing.T, folder string) served {
	var urls []string
	for _, node := range []string{"n1", "n2", "n3"} {
		urls = append(urls, redisserver.StartWith(t, redisserver.Options{
			Dir: copyOf(t, folder+"/"+node), Args: []string{"--appendonly", "yes", "--appendfsync", "always"},
		}).URL())
	}
	return served{url: strings.Join(urls, ",")}
}

// connectSQL returns a connection to PostgreSQL for the time of the test.
func (s served) connectSQL(t *testing.T) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), s.url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(t.Context()) })
	return conn
}

func restorePostgres(t *testing.T, folder string) served {
	s := storeServers["postgres"](t)
	if _, err := s.connectSQL(t).Exec(t.Context(), strings.Join(readLines(t, folder+"/dump.sql"), "\n")); err != nil {
		t.Fatal(err)
	}
	return s
}

func restoreZooKeeper(t *testing.T, folder string) served {
	// Config.Snapshot would lose the last zxid, which is in the name of the file.
	c, err := zkserver.Config{Settings: []string{"dataDir=" + copyOf(t, folder+"/data")}}.Start(t.Context(), 1)
	stopAtEnd(t, c, err)
	return served{c.URL(), c.Addrs()[0]}
}

// etcdKey is a key as etcdctl prints it.
type etcdKey struct {
	Key, Value []byte
	Lease      int64
	Created    int64 `json:"create_revision"`
	Modified   int64 `json:"mod_revision"`
}

// restoreEtcd writes each key at the revisions that it had, because tokens and handles are made
// of them. Another key uses up the revisions in between.
func restoreEtcd(t *testing.T, folder string) served {
	var listing struct {
		Header struct{ Revision int64 }
		KVs    []etcdKey
	}
	if err := json.Unmarshal([]byte(readLines(t, folder+"/keys.json")[0]), &listing); err != nil {
		t.Fatal(err)
	}
	s := storeServers["etcd"](t)
	c, err := clientv3.NewFromURL(s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for revision := int64(2); revision <= listing.Header.Revision; revision++ {
		k := etcdKey{Key: []byte("other")}
		if i := slices.IndexFunc(listing.KVs, func(k etcdKey) bool { return k.Created == revision || k.Modified == revision }); i >= 0 {
			k = listing.KVs[i]
		}
		var refused error
		if k.Created == revision {
			_, refused = clientv3.RetryLeaseClient(c).LeaseGrant(t.Context(), &etcdserverpb.LeaseGrantRequest{ID: k.Lease, TTL: 1800})
		}
		_, err := c.Put(t.Context(), string(k.Key), string(k.Value), clientv3.WithLease(clientv3.LeaseID(k.Lease)))
		if refused != nil || err != nil {
			t.Fatal(refused, err)
		}
	}
	return s
}
