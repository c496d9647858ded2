//go:build linux

package main

import (
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/faultproxy"
)

// versions are two versions of the command in one namespace. The first has set it up and takes
// the locks, which the second then meets.
type versions struct {
	served
	namespace     string
	first, second client
}

func (s served) newVersions(t *testing.T, first, second string, settings ...string) versions {
	t.Helper()
	namespace := newNamespace()
	env := append(s.settings(namespace), settings...)
	v := versions{s, namespace, client{first, env}, client{second, env}}
	v.first.want(t, 0, "init")
	return v
}

// servesBoth runs two commands beside each other.
func (s served) servesBoth(t *testing.T, first, second string) {
	v := s.newVersions(t, first, second)
	t.Run("exclusion", v.excludeAndWake) // alone, so that a wake can only be its own
	// These wait for a holder's next renewal.
	var waiting sync.WaitGroup
	defer waiting.Wait()
	waiting.Go(func() { t.Run("break", v.breaks) })
	waiting.Go(func() { t.Run("break --now", v.breaksNow) })
	if s.isRedis() {
		// With a name for the set, a client may have another address for a node.
		named := s.newVersions(t, first, second, "REDLOCK_CLUSTER=named")
		for _, flags := range [][2]string{{"--now=false", "--shared=false"}, {"--now", "--shared=false"}, {"--now", "--shared"}} {
			waiting.Go(func() {
				t.Run("missed node "+flags[0]+" "+flags[1], func(t *testing.T) { named.breaksPastANode(t, flags[0], flags[1]) })
			})
		}
	}
	t.Run("sharing", v.share)
	if store.Of(s.url).HasHandles() {
		t.Run("handles", v.passHandles)
		t.Run("kept", v.keepNames)
	}
}

func (v versions) excludeAndWake(t *testing.T) {
	const name = "invoice/42 ü%"
	holder, token := v.first.hold(t, name)
	v.second.want(t, exit.CodeHeld, "run", "-n", name, "true")
	v.second.sees(t, []lock{{Name: name, Owner: "ann", Held: true, Token: token}}, "list", "invoice*")

	waiter := v.second.queue(t, v.unhurried(), name)
	waiter.AwaitStderr("is held by")
	woken := v.overhearWake(t, name)
	if st := decode[statusLine](t, v.first.want(t, 0, "status", "--json", name)); len(st.Line) != 1 || st.Line[0].Owner != "ann" {
		t.Errorf("the line is %+v", st.Line)
	}
	holder.Signal(syscall.SIGTERM)
	woken()
	wantGrowth(t, token, uint64(number(t, waiter.Line())))
}

func (v versions) share(t *testing.T) {
	v.first.hold(t, "--shared", "report")
	v.second.want(t, exit.CodeHeld, "run", "-n", "report", "true")
	v.second.hold(t, "-n", "--shared", "report")
	if st := decode[statusLine](t, v.second.want(t, 0, "status", "--json", "report")); st.Readers != 2 {
		t.Errorf("%d readers", st.Readers)
	}
}

func (v versions) passHandles(t *testing.T) {
	first := decode[handleLine](t, v.first.want(t, 0, "acquire", "--json", "deploy"))
	second := v.second.extend(t, first)
	v.first.want(t, 79, "release", first.Handle)
	v.first.want(t, 0, "release", second.Handle)
	v.second.takesAfter(t, second.Token, "-n", "deploy")
}

func (v versions) keepNames(t *testing.T) {
	keeper := v.first.start(t, "run", "--json", "--owner", "ann", "--min-hold", "1h", "daily", "true")
	keeper.AwaitEvent("kept")
	token := keeper.AwaitEvent("acquired").Token
	keeper.Signal(syscall.SIGTERM)
	keeper.WantExit(0)
	v.second.want(t, exit.CodeHeld, "run", "-n", "daily", "true")
	if broken := decode[breakLine](t, v.second.want(t, 0, "break", "--json", "daily")); !broken.Kept || broken.Owner != "ann" {
		t.Errorf("break has met %+v", broken)
	}
	v.first.takesAfter(t, token, "-n", "daily")
}

func (v versions) breaks(t *testing.T) {
	holder, token := v.first.hold(t, "--ttl", sessionTTL, "stuck")
	v.second.breakHeld(t, "stuck")
	holder.WantExit(79)
	v.second.takesAfter(t, token, "stuck")
}

func (v versions) breaksNow(t *testing.T) {
	holder, token := v.first.hold(t, "--ttl", sessionTTL, "dead")
	holder.Signal(syscall.SIGSTOP) // or it might free the name itself
	v.second.breakHeld(t, "--now", "dead")
	v.second.takesAfter(t, token, "-n", "dead")
	holder.Signal(syscall.SIGCONT)
	holder.WantExit(79)
}

// breaksPastANode has the break miss the third node, and the holder the second. So one node goes
// on extending the lease, and only the first shows the break. The lease must not get back on that
// one, although a break of 62b49af bars no join, and a holder of 62b49af heeds no bar.
func (v versions) breaksPastANode(t *testing.T, now, shared string) {
	name, urls := lockName(t), strings.Split(v.url, ",")
	via := func(c client, node int, addr string) client {
		return c.with("REDLOCK_NODES=" + strings.Join(slices.Replace(slices.Clone(urls), node, node+1, "redis://"+addr), ","))
	}
	proxy := startProxy(t, strings.TrimPrefix(urls[1], "redis://"))
	holder, token := via(v.first, 1, proxy.Addr()).hold(t, "--ttl", sessionTTL, shared, name)
	for _, url := range urls {
		await.True(t, patience, "the lease is on "+url, func() bool { return redisDo(t, url, "EXISTS", v.key(name)) == ":1" })
	}
	proxy.SetMode(faultproxy.ToServer, faultproxy.Swallow)
	// A login that fails is quicker than a timeout, so the break comes before the next renewal.
	via(v.second, 2, "nobody:wrong@"+strings.TrimPrefix(urls[2], "redis://")).breakHeld(t, now, name)
	holder.WantExit(79)
	v.second.takesAfter(t, token, name)
}

// key is that of a lease on Redis.
func (v versions) key(name string) string { return v.namespace + ":{" + name + "}" }

// breakHeld breaks a lock, which must be held by then. args end with the name.
func (c client) breakHeld(t *testing.T, args ...string) {
	t.Helper()
	if broken := decode[breakLine](t, c.want(t, 0, append([]string{"break", "--json"}, args...)...)); !broken.Held {
		t.Errorf("break has met %+v", broken)
	}
}
