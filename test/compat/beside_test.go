//go:build linux

package compat

import (
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/faultproxy"
)

// versions are two versions of the command in one namespace. The first has set it up and takes
// the locks, which the second then meets.
type versions struct {
	served
	namespace     string
	first, second cliproc.Client
}

func (s served) newVersions(t *testing.T, first, second string, settings ...string) versions {
	t.Helper()
	namespace := newNamespace()
	env := append(s.settings(namespace), settings...)
	v := versions{s, namespace, cliproc.Client{Path: first, Env: env}, cliproc.Client{Path: second, Env: env}}
	v.first.Want(t, 0, "init")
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
	if s.hasHandles() {
		t.Run("handles", v.passHandles)
		t.Run("kept", v.keepNames)
	}
}

func (v versions) excludeAndWake(t *testing.T) {
	const name = "invoice/42 ü%"
	holder, token := v.first.Hold(t, name)
	v.second.Want(t, exitHeld, "run", "-n", name, "true")
	v.second.Sees(t, []cliproc.Lock{{Name: name, Owner: "ann", Held: true, Token: token}}, "list", "invoice*")

	waiter := v.second.Queue(t, v.unhurried(), name)
	waiter.AwaitStderr("is held by")
	woken := v.overhearWake(t, name)
	if st := cliproc.Decode[statusLine](t, v.first.Want(t, 0, "status", "--json", name)); len(st.Line) != 1 || st.Line[0].Owner != "ann" {
		t.Errorf("the line is %+v", st.Line)
	}
	holder.Signal(syscall.SIGTERM)
	woken()
	cliproc.WantGrowth(t, token, cliproc.Token(t, waiter.Line()))
}

func (v versions) share(t *testing.T) {
	v.first.Hold(t, "--shared", "report")
	v.second.Want(t, exitHeld, "run", "-n", "report", "true")
	v.second.Hold(t, "-n", "--shared", "report")
	if st := cliproc.Decode[statusLine](t, v.second.Want(t, 0, "status", "--json", "report")); st.Readers != 2 {
		t.Errorf("%d readers", st.Readers)
	}
}

func (v versions) passHandles(t *testing.T) {
	first := cliproc.Decode[handleLine](t, v.first.Want(t, 0, "acquire", "--json", "deploy"))
	second := extend(t, v.second, first)
	v.first.Want(t, 79, "release", first.Handle)
	v.first.Want(t, 0, "release", second.Handle)
	v.second.TakesAfter(t, second.Token, "-n", "deploy")
}

func (v versions) keepNames(t *testing.T) {
	keeper := v.first.Start(t, "run", "--json", "--owner", "ann", "--min-hold", "1h", "daily", "true")
	keeper.AwaitEvent("kept")
	token := keeper.AwaitEvent("acquired").Token
	keeper.Signal(syscall.SIGTERM)
	keeper.WantExit(0)
	v.second.Want(t, exitHeld, "run", "-n", "daily", "true")
	if broken := cliproc.Decode[cliproc.Lock](t, v.second.Want(t, 0, "break", "--json", "daily")); !broken.Kept || broken.Owner != "ann" {
		t.Errorf("break has met %+v", broken)
	}
	v.first.TakesAfter(t, token, "-n", "daily")
}

func (v versions) breaks(t *testing.T) {
	holder, token := v.first.Hold(t, "--ttl", sessionTTL, "stuck")
	v.second.BreakHeld(t, "stuck")
	holder.WantExit(79)
	v.second.TakesAfter(t, token, "stuck")
}

func (v versions) breaksNow(t *testing.T) {
	holder, token := v.first.Hold(t, "--ttl", sessionTTL, "dead")
	holder.Signal(syscall.SIGSTOP) // or it might free the name itself
	v.second.BreakHeld(t, "--now", "dead")
	v.second.TakesAfter(t, token, "-n", "dead")
	holder.Signal(syscall.SIGCONT)
	holder.WantExit(79)
}

// breaksPastANode has the break miss the third node, and the holder the second. So one node goes
// on extending the lease, and only the first shows the break. The lease must not get back on that
// one, although a break of 62b49af bars no join, and a holder of 62b49af heeds no bar.
func (v versions) breaksPastANode(t *testing.T, now, shared string) {
	name, urls := lockName(t), strings.Split(v.url, ",")
	via := func(c cliproc.Client, node int, addr string) cliproc.Client {
		return c.With("REDLOCK_NODES=" + strings.Join(slices.Replace(slices.Clone(urls), node, node+1, "redis://"+addr), ","))
	}
	proxy := fixture.Proxy(t, strings.TrimPrefix(urls[1], "redis://"))
	holder, token := via(v.first, 1, proxy.Addr()).Hold(t, "--ttl", sessionTTL, shared, name)
	for _, url := range urls {
		await.True(t, patience, "the lease is on "+url, func() bool { return redisDo(t, url, "EXISTS", v.key(name)) == ":1" })
	}
	proxy.SetMode(faultproxy.ToServer, faultproxy.Swallow)
	// A login that fails is quicker than a timeout, so the break comes before the next renewal.
	via(v.second, 2, "nobody:wrong@"+strings.TrimPrefix(urls[2], "redis://")).BreakHeld(t, now, name)
	holder.WantExit(79)
	v.second.TakesAfter(t, token, name)
}

// key is that of a lease on Redis.
func (v versions) key(name string) string { return v.namespace + ":{" + name + "}" }
