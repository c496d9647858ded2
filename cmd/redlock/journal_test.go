//go:build linux

package main

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/testkit/faultproxy"
	"example.com/redlock/testkit/redisserver"
)

// site is a store with one or more servers.
type site struct {
	// nodes is the value of REDLOCK_NODES, and addrs are the servers in it.
	nodes string
	addrs []string
	// cluster lets clients reach Redis nodes under other addresses.
	cluster string
}

var siteKinds = []string{"redis", "postgres", "etcd", "zk"}

func startSite(t *testing.T, kind string) site {
	t.Helper()
	var s site
	if kind == "redis" {
		servers := redisserver.StartN(t, 3)
		s = site{nodes: strings.Join(urlsOf(servers), ","), cluster: "c"}
		for _, server := range servers {
			s.addrs = append(s.addrs, server.Addr())
		}
	} else {
		one := storeServers[kind](t)
		s = site{nodes: one.url, addrs: []string{one.addr}}
	}
	runEnv(t, s.env(), "init").mustSucceed(t)
	return s
}

// env leaves it to the store how long a request may take.
func (s site) env() []string {
	return []string{"REDLOCK_NODES=" + s.nodes, "REDLOCK_CLUSTER=" + s.cluster, "REDLOCK_NODE_TIMEOUT=0"}
}

// behindProxies returns the same store by a way of its own, which can be cut.
func (s site) behindProxies(t *testing.T) (site, faultproxy.Network) {
	t.Helper()
	network, err := faultproxy.StartNetwork(s.addrs...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { network.Close() })
	var pairs []string
	for i, addr := range network.Addrs() {
		pairs = append(pairs, s.addrs[i], addr)
	}
	return site{strings.NewReplacer(pairs...).Replace(s.nodes), network.Addrs(), s.cluster}, network
}

// open returns a Locker for the test itself.
func (s site) open(t *testing.T) *redlock.Locker {
	t.Helper()
	lk, err := openURLs(t.Context(), strings.Split(s.nodes, ","), &redlock.Options{Cluster: s.cluster, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lk.Close(context.Background()) })
	return lk
}

// journal is a folder in which commands record that they have begun.
type journal string

// signIn begins the script of a command. It locks a file for its lock's name, as long as any process of
// the command lives, and records whether that worked. So the kernel finds two that overlap.
const signIn = `cd "$JOURNAL" && exec 9>"${REDLOCK_KEY##*/}.lock" || exit
	if flock -n 9; then alone=alone; else alone=overlaps; fi
	echo "$REDLOCK_OWNER $REDLOCK_FENCE $alone ${REDLOCK_SLOT-none}" >>entries
`

// entry is what signIn records.
type entry struct {
	owner string
	token int
	slot  string
}

func (j journal) env() string { return "JOURNAL=" + string(j) }

// entries returns the entries so far. It fails the test if two commands have overlapped, or if the tokens
// of one lock do not grow.
func (j journal) entries(t *testing.T) (all []entry) {
	t.Helper()
	text, _ := os.ReadFile(filepath.Join(string(j), "entries")) // the first command makes it
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, "\n") {
			break // it is being written
		}
		words := strings.Fields(line)
		e := entry{owner: words[0], token: number(t, words[1]), slot: words[3]}
		stale := slices.ContainsFunc(all, func(before entry) bool { return before.slot == e.slot && before.token >= e.token })
		if words[2] != "alone" || stale {
			t.Fatalf("%q runs beside another, or its token is not the largest:\n%s", line, text)
		}
		all = append(all, e)
	}
	return all
}
