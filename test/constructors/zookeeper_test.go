//go:build linux

package constructors

import (
	"context"
	"io"
	"log"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/zookeeper"
)

const base = "/locks"

// startZooKeeper counts requests for a connection, because a login belongs to a connection and has no metric of
// its own. It freezes the member that has the holder's session.
func startZooKeeper(t *testing.T) store {
	need.Installed(t, need.ZooKeeper)
	ensemble, err := zkserver.Config{Settings: []string{"4lw.commands.whitelist=srvr,mntr,cons"}}.Start(bounded(t), 3)
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, ensemble.Stop()) })
	createBase(t, ensemble.Addrs())
	return store{
		address: address{URLs: []string{urlOf("zk", ensemble.Addrs()...) + base}},
		logins: func() (n int) {
			for _, m := range ensemble.Members {
				n += sumOf(`zk_connection_request_count\s+(\d+)`, ask(t, m, "mntr", "zk_connection_request_count"))
			}
			return n
		},
		victim: func() (busiest setup.Server) {
			most := 0
			for _, m := range ensemble.Members {
				for _, requests := range numbersOf(`recved=(\d+)`, ask(t, m, "cons", "\n\n")) {
					if requests > most {
						busiest, most = m, requests
					}
				}
			}
			return busiest
		},
	}
}

// createBase gives the application the permissions that the README asks for.
func createBase(t *testing.T, hosts []string) {
	conn, _, err := zk.Connect(hosts, fixture.Patience, zk.WithLogger(log.New(io.Discard, "", 0)))
	fixture.Must(t, err)
	defer conn.Close()
	_, err = conn.Create(base, nil, 0, zk.DigestACL(zk.PermAll, user, password))
	fixture.Must(t, err)
}

// ask repeats a four-letter command until the reply has arrived as far as part, because Ask does not wait long.
func ask(t *testing.T, m *zkserver.Member, command, part string) (reply string) {
	await.True(t, fixture.Patience, "the reply to "+command, func() bool {
		reply = m.Ask(command)
		return strings.Contains(reply, part)
	})
	return reply
}

func zookeeperOpen(ctx context.Context, a address) (connection, error) {
	return connection{newLocker: func(o *redlock.Options) (*redlock.Locker, error) { return zookeeper.Open(ctx, a.URLs[0], o) }}, nil
}
