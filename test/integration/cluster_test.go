package integration

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
)

// TestCluster has all that does no harm to a cluster of three shards.
func TestCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{NodeTimeout: calmTimeout})
	for name, test := range map[string]func(*testing.T){
		"conformance as the released user": c.conformsAsReleasedUser,
		"status, list and break":           c.isOperated,
		"doctor":                           c.isFoundWell,
		"tags":                             c.hashesTheTags,
		"other slots are other locks":      c.hasOtherSlots,
		"plain keys and durable nodes":     c.refusesWhatCannotWork,
		"a plain URL":                      c.tellsItsURL,
		"a key that has left":              c.missesNoMovedKey,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

func TestClusterOfOneShard(t *testing.T) {
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{Shards: 1, NodeTimeout: calmTimeout})
	t.Run("conformance in best-effort mode", func(t *testing.T) {
		testaid.Nightly(t, "it repeats the conformance suite")
		t.Parallel()
		c.conforms(t, c.URL(), "unchecked", redisnode.Options{BestEffort: true})
	})
	t.Run("doctor", func(t *testing.T) {
		t.Parallel()
		findings, err := doctor(t, open(t, c.urls(), &redlock.Options{Namespace: "doctor"}), 0)
		if err != nil {
			t.Error(err)
		}
		wantFindings(t, findings, "", []string{"hint, slots: slots share a master"})
	})
}

func TestClusterOfOtherVersions(t *testing.T) {
	testaid.Nightly(t, "it repeats the conformance suite")
	t.Parallel()
	for _, program := range []string{"redis-6.2", "newest-redis", "newest-valkey"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, redisserver.ClusterOptions{Program: otherServer(t, program), NodeTimeout: calmTimeout})
			c.conformsAsReleasedUser(t)
		})
	}
}

func TestClusterOfOneShardOverTLS(t *testing.T) {
	testaid.Nightly(t, "it repeats the conformance suite")
	t.Parallel()
	c, config := startSecuredShard(t)
	c.conforms(t, c.URL(), "redlock", redisnode.Options{TLS: config})
}

// startSecuredShard starts a cluster of one shard with TLS, and returns what its clients need.
func startSecuredShard(t *testing.T) (realCluster, *tls.Config) {
	ca := certs.New(t)
	pair := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
	cert, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	files := &redisserver.TLS{Cert: pair.Cert, Key: pair.Key, CA: ca.File}
	c := startCluster(t, redisserver.ClusterOptions{Shards: 1, NodeTimeout: calmTimeout, TLS: files})
	// The default key exchange takes several times as long, and the suite makes hundreds.
	return c, &tls.Config{RootCAs: ca.Pool(t), Certificates: []tls.Certificate{cert}, CurvePreferences: []tls.CurveID{tls.X25519}}
}

// TestClusterURLOfStandaloneServers: each would pass for the master of every slot.
func TestClusterURLOfStandaloneServers(t *testing.T) {
	t.Parallel()
	urls := seededBy(start(t, 2).Servers...)
	for _, bestEffort := range []bool{false, true} {
		_, err := openBlank(t, urls, &redlock.Options{BestEffort: bestEffort}).TryAcquire(t.Context(), "x", nil)
		wantWrongMode(t, err, "is not a member of a cluster, so write redis://127.0.0.1:")
	}
}

func wantWrongMode(t *testing.T, err error, text string) {
	t.Helper()
	if unfitFor(err) != backend.UnfitMode || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want a wrong mode and %q", err, text)
	}
}

func (c realCluster) conformsAsReleasedUser(t *testing.T) {
	testaid.Long(t, "it repeats the conformance suite")
	c.conforms(t, c.asReleasedUser(t), "redlock", redisnode.Options{})
}

func (c realCluster) isOperated(t *testing.T) {
	lk := open(t, c.urls(), &redlock.Options{Namespace: "operated"})
	held := mustAcquire(t, lk, "a{b}", &redlock.AcquireOptions{Owner: "holder"})
	release(t, mustAcquire(t, lk, "kept", &redlock.AcquireOptions{MinHold: time.Hour}))
	waiter := enqueue(t, lk, held.Name(), redlock.AcquireOptions{})
	await.True(t, patience, "the status has holder and waiter", func() bool {
		s, err := lk.Inspect(t.Context(), held.Name())
		return err == nil && s.Held && s.Owner == "holder" && s.Waiting == 1
	})
	await.True(t, patience, "both names are listed, once each", func() bool {
		all, err := lk.List(t.Context(), "*")
		return err == nil && len(all) == 2 && all[0].Name == held.Name() && all[1].Kept
	})
	for _, name := range []string{held.Name(), "kept"} {
		if err := lk.Break(t.Context(), name, &redlock.BreakOptions{Now: true}); err != nil {
			t.Fatal(err)
		}
	}
	release(t, waiter.want(t))
	release(t, mustAcquire(t, lk, "kept", nil))
	wantErrors(t, held.Extend(t.Context()), []error{redlock.ErrLost})
}

func (c realCluster) isFoundWell(t *testing.T) {
	lk := open(t, c.urls(), &redlock.Options{Namespace: "doctor", MaxTTL: calmTimeout})
	findings, err := examine(t, lk, reachesAllBut(0))
	if err != nil {
		t.Error(err)
	}
	var got []string
	for _, f := range findings {
		got = append(got, fmt.Sprintf("%s %s, %s: %s", f.Node, f.Severity, f.Check, f.Text))
		if f.Severity == redlock.SeverityFailure {
			t.Errorf("Doctor found %+v, want no failure", f)
		}
	}
	wants := []string{" ok, slots: each slot is on a different master"}
	for slot := range slotTags {
		wants = append(wants,
			fmt.Sprintf("slot:%d ok, mode: a slot of a cluster, now at %s", slot, c.master(t, slot).Addr()),
			fmt.Sprintf("slot:%d ok, failover: cluster-node-timeout is 15s, so a new master is in quarantine for", slot))
	}
	for _, want := range wants {
		if !slices.ContainsFunc(got, func(line string) bool { return strings.HasPrefix(line, want) }) {
			t.Errorf("no %q in %q", want, got)
		}
	}
}

func (c realCluster) hashesTheTags(t *testing.T) {
	open(t, c.urls(), &redlock.Options{Namespace: "tags"})
	for slot, tag := range slotTags {
		guard, master := "tags:"+tag+":node", c.master(t, slot)
		if got := askMember(t, master, "CLUSTER", "KEYSLOT", guard); got != int64(slot) {
			t.Errorf("%s is in slot %v, want %d", guard, got, slot)
		}
		if askMember(t, master, "GET", guard) == nil {
			t.Errorf("there is no %s", guard)
		}
	}
}

func (c realCluster) hasOtherSlots(t *testing.T) {
	o := &redlock.Options{Namespace: "slots"}
	mustAcquire(t, open(t, c.urls(), o), "x", nil)
	mustAcquire(t, open(t, []string{c.URL() + "?slots=0,8000,16383"}, o), "x", nil)
	for _, slot := range []int{0, 8000, 16383} {
		if askMember(t, c.master(t, slot), "CLUSTER", "COUNTKEYSINSLOT", fmt.Sprint(slot)) == int64(0) {
			t.Errorf("slot %d is empty", slot)
		}
	}
	_, err := openBlank(t, []string{c.URL() + "?slots=16383,0,8000"}, o).TryAcquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrHeld})
	// With a slot in common, two lists are two opinions about one set of nodes.
	_, err = openBlank(t, []string{c.URL() + "?slots=0,8500,15500"}, o).TryAcquire(t.Context(), "y", nil)
	wantErrors(t, err, []error{redlock.ErrMismatch})
}

func (c realCluster) refusesWhatCannotWork(t *testing.T) {
	_, err := redlock.Open(t.Context(), c.urls(), &redlock.Options{PlainKeys: true})
	wantErrors(t, err, []error{redlock.ErrBadOption})
	_, err = redlock.Open(t.Context(), append(c.urls(), c.Servers()[0].URL()), nil)
	wantErrors(t, err, []error{redlock.ErrBadOption})

	lk := open(t, c.urls(), &redlock.Options{Namespace: "durable"})
	_, err = initNodes(t, lk, &redlock.InitOptions{Durable: true})
	if unfitFor(err) != backend.UnfitPersistence || !strings.Contains(err.Error(), "a replica may replace it") {
		t.Errorf("durable nodes: %v", err)
	}
	warmUp(t, lk)
}

func (c realCluster) tellsItsURL(t *testing.T) {
	for _, member := range c.Servers() {
		for _, bestEffort := range []bool{false, true} {
			for _, db := range []string{"", "/1"} {
				lk := openBlank(t, []string{member.URL() + db}, &redlock.Options{Namespace: "plain", BestEffort: bestEffort})
				_, err := lk.TryAcquire(t.Context(), "x", nil)
				wantWrongMode(t, err, "so write "+seededBy(member)[0]+" instead")
			}
		}
	}
}

// missesNoMovedKey stops the move of a slot that no other test uses. The set of the readers has left,
// which no script declares, and their lease key has not.
func (c realCluster) missesNoMovedKey(t *testing.T) {
	lk := open(t, []string{c.URL() + "?slots=1002,8502,15502"}, &redlock.Options{Namespace: "moving", TTL: longTTL})
	from, to := c.master(t, 1002), c.master(t, 8502)
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{Mode: redlock.Shared})
	var readers []any
	await.True(t, patience, "the slot has the reader", func() bool {
		keys := askMember(t, from, "CLUSTER", "GETKEYSINSLOT", "1002", "100").([]any)
		readers = slices.DeleteFunc(keys, func(key any) bool { return !strings.HasSuffix(key.(string), ":shared") })
		return len(readers) > 0
	})
	askMember(t, from, "DEL", readers[0].(string))
	askMember(t, from, "CLUSTER", "SETSLOT", "1002", "MIGRATING", askMember(t, to, "CLUSTER", "MYID").(string))
	defer askMember(t, from, "CLUSTER", "SETSLOT", "1002", "STABLE")

	for _, name := range []string{"x", "free"} {
		s, err := lk.Inspect(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		if v := s.Votes[0]; v.Err == nil || errors.Is(v.Err, redlock.ErrForeignKey) {
			t.Errorf("the slot has no outage, and says of %q: %+v", name, v)
		}
	}
	release(t, l)
}

// Locks need all three slots here, or the other two would hide a deaf one. In best-effort mode the moved one has no
// quarantine.
func TestWakesFollowAMovedSlot(t *testing.T) {
	testaid.Nightly(t, "only its speed tells a wake from a heartbeat")
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{NodeTimeout: calmTimeout})
	const slot = 1001
	urls := []string{c.URL() + "?slots=1001,8501,15501"}
	o := &redlock.Options{Namespace: "moved", BestEffort: true, Quorum: 3, TTL: longTTL, NodeTimeout: nodeTimeout}
	holder, other := openBlank(t, urls, o), openBlank(t, urls, o)
	from, to := c.master(t, slot), c.master(t, 8501)
	listening := func(s *redisserver.Server, n int) {
		await.True(t, patience, fmt.Sprintf("%s has %d subscriptions", s.Addr(), n), func() bool {
			return len(askMember(t, s, "PUBSUB", "CHANNELS", "moved:wake:*").([]any)) == n
		})
	}
	wantWakes(t, holder, other)

	held := mustAcquire(t, holder, "x", nil)
	waiter := enqueue(t, other, "x", redlock.AcquireOptions{})
	listening(from, 1)
	if err := c.MoveSlot(clusterContext(t), slot, to, nil); err != nil {
		t.Fatal(err)
	}
	listening(from, 0)
	listening(to, 2)
	release(t, held)
	release(t, waiter.want(t))
	wantWakes(t, holder, other)
}
