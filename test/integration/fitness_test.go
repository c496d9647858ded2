package integration

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
	"example.com/redlock/test/internal/fixture"
)

// unfitFor is why a node is unfit, empty if it is not.
func unfitFor(err error) backend.UnfitReason {
	var u *redlock.UnfitError
	if !errors.As(err, &u) {
		return ""
	}
	return u.Reason
}

// TestUnfitReasonsOfServers: each real server that must not vote says why, in a
// word that programs can tell apart.
func TestUnfitReasonsOfServers(t *testing.T) {
	t.Parallel()
	good, master := start(t, 2), fixture.Deaf(t)
	for name, tt := range map[string]struct {
		url    func(t *testing.T) string
		reason backend.UnfitReason
		other  string
	}{
		"cluster":  {serverURL("--cluster-enabled", "yes"), backend.UnfitMode, ""},
		"sentinel": {startSentinel, backend.UnfitMode, ""},
		"replica":  {serverURL("--replicaof", replicaOf(master)), backend.UnfitReplica, master},
		"replica of a node": {serverURL("--replicaof", replicaOf(good.Servers[0].Addr())),
			backend.UnfitReplica, good.Servers[0].Addr() + "/0"},
		"no EVAL": {serverURL("--rename-command", "EVAL", "", "--rename-command", "EVALSHA", ""), backend.UnfitVersion, ""},
		"no INFO": {userURL("-info"), backend.UnfitPermission, ""},
		"no GET":  {userURL("-get"), backend.UnfitPermission, ""},
		"no keys": {userURL("resetkeys"), backend.UnfitPermission, ""},

		"no PUBLISH":         {userURL("-publish"), backend.UnfitPermission, ""},
		"no channels":        {userURL("resetchannels", "&redlock:*:wake:*"), backend.UnfitPermission, ""},
		"no sorted sets":     {userURL("-@sortedset"), backend.UnfitPermission, ""},
		"PUBLISH is renamed": {serverURL("--rename-command", "PUBLISH", ""), backend.UnfitVersion, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var s redlock.NodeState
			lk := openBlank(t, append(good.URLs(), tt.url(t)), &redlock.Options{ConnectWait: endless})
			await.True(t, patience, "the node answers", func() bool {
				s = lk.Nodes(t.Context())[2]
				return s.Standing != "unreachable"
			})
			var u *redlock.UnfitError
			if s.Standing != "unfit" || !errors.As(s.Err, &u) || u.Reason != tt.reason || u.Other != tt.other {
				t.Fatalf("%+v, want %s about %q", s, tt.reason, tt.other)
			}
			wantErrors(t, s.Err, []error{redlock.ErrUnfit})
			if errors.Is(s.Err, redlock.ErrNotPermitted) != (tt.reason == backend.UnfitPermission) {
				t.Errorf("not permitted? %v", s.Err)
			}
		})
	}
}

func TestAServerThatRefusesSubscribeIsUnfit(t *testing.T) {
	testaid.Nightly(t, "a client waits only 100 ms for the refusal")
	t.Parallel()
	var s redlock.NodeState
	wantNewcomersRefused(t, append(start(t, 2).URLs(), userURL("-subscribe")(t)), func(lk *redlock.Locker) bool {
		s = lk.Nodes(t.Context())[2]
		return s.Standing == "unfit"
	})
	if unfitFor(s.Err) != backend.UnfitPermission {
		t.Errorf("%+v, want %s", s, backend.UnfitPermission)
	}
	wantErrors(t, s.Err, []error{redlock.ErrUnfit, redlock.ErrNotPermitted})
}

// wantNewcomersRefused fails unless new clients are refused.
func wantNewcomersRefused(t *testing.T, urls []string, refused func(*redlock.Locker) bool) {
	t.Helper()
	const subscribeTimeout = 100 * time.Millisecond // how long a client waits to hear that it may not subscribe
	trial.Run(t, func() error {
		lk := openBlank(t, urls, &redlock.Options{NodeTimeout: nodeTimeout, ConnectWait: endless})
		defer closeLocker(t, lk)
		return trial.Timed(subscribeTimeout, func() error {
			if !refused(lk) {
				return errors.New("a new client is not refused")
			}
			return nil
		})
	})
}

func serverURL(args ...string) func(*testing.T) string {
	return func(t *testing.T) string { return start(t, 1, args...).URLs()[0] }
}

func replicaOf(addr string) string { return strings.Replace(addr, ":", " ", 1) }

// userURL is a server's URL with a user who has all rights but these.
func userURL(but ...string) func(*testing.T) string {
	return func(t *testing.T) string {
		rs := start(t, 1)
		rs.Text(0, append([]string{"ACL", "SETUSER", "u", "on", ">pw", "~*", "&*", "+@all"}, but...)...)
		return "redis://u:pw@" + rs.Servers[0].Addr()
	}
}

// startSentinel returns the URL of a sentinel, written as if it were a plain server.
func startSentinel(t *testing.T) string {
	t.Helper()
	return fixture.StartSentinel(t, redisserver.SentinelOptions{Sentinels: 1}).Sentinel.Sentinels()[0].URL()
}

// TestUnfitLater: a node that becomes unfit loses its vote at the next check, and
// nothing else happens: leases live on with the others. Fit again, it votes again,
// or is quarantined where its data may have gone back.
func TestUnfitLater(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		spoil, fix [][]string
		reason     backend.UnfitReason
		then       redlock.EventKind
	}{
		"replica": {
			[][]string{strings.Fields("REPLICAOF " + replicaOf(fixture.Deaf(t)))}, [][]string{{"REPLICAOF", "NO", "ONE"}},
			backend.UnfitReplica, redlock.EventNodeQuarantined,
		},
		"permission": {
			[][]string{{"ACL", "SETUSER", "default", "-info"}}, [][]string{{"ACL", "SETUSER", "default", "+info"}},
			backend.UnfitPermission, redlock.EventNodeAccepted,
		},
		"PUBLISH": {
			[][]string{{"ACL", "SETUSER", "default", "-publish"}}, [][]string{{"ACL", "SETUSER", "default", "+publish"}},
			backend.UnfitPermission, redlock.EventNodeAccepted,
		},
	} {
		t.Run(name, func(t *testing.T) {
			longUnless(t, name, "replica", "permission")
			t.Parallel()
			rs := start(t, 3)
			var events eventLog
			lk := rs.open(&redlock.Options{Observer: events.observe})
			held := mustAcquire(t, lk, "held", &redlock.AcquireOptions{TTL: 6 * time.Second})
			run := func(commands [][]string) {
				for _, c := range commands {
					if err := rs.Do(2, c...).Error(); err != nil {
						t.Fatal(err)
					}
				}
			}
			run(tt.spoil)
			events.await(t, redlock.EventNodeRefused, "", 0)
			events.mu.Lock()
			for _, e := range events.events {
				if e.Kind == redlock.EventNodeRefused && (e.Node != rs.Servers[2].Addr()+"/0" || unfitFor(e.Err) != tt.reason) {
					t.Errorf("event %+v, want %s", e, tt.reason)
				}
			}
			events.mu.Unlock()
			release(t, mustAcquire(t, lk, "other", nil))
			run(tt.fix)
			events.await(t, tt.then, "", 0)
			if held.Context().Err() != nil || events.count(redlock.EventLost, "held") != 0 {
				t.Error("the lease was lost")
			}
			release(t, held)
		})
	}
}

// asUser makes a user with all rights on all nodes, and returns their URLs for it.
func (rs *redisServers) asUser(name string) (urls []string) {
	for i, s := range rs.Servers {
		rs.Text(i, "ACL", "SETUSER", name, "on", ">pw", "~*", "&*", "+@all")
		urls = append(urls, "redis://"+name+":pw@"+s.Addr())
	}
	return urls
}

// deny takes rights from a user on all nodes.
func (rs *redisServers) deny(user string, rights ...string) {
	for i := range rs.Servers {
		rs.Text(i, append([]string{"ACL", "SETUSER", user}, rights...)...)
	}
}

// TestALostRightToPublish: nobody is told of what the holder gives back, and those that
// wait find it by their heartbeats. From then on they tell each other.
func TestALostRightToPublish(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	urls := rs.asUser("u")
	lk := rs.open(nil)
	held := mustAcquire(t, open(t, urls, nil), "x", nil)
	var waits []*wait
	for range 3 {
		waits = append(waits, enqueue(t, lk, "x", redlock.AcquireOptions{}))
	}
	rs.deny("u", "-publish")
	release(t, held)
	for left := len(waits); left > 0; left-- {
		await.True(t, patience, fmt.Sprintf("one of %d is served", left), func() bool {
			for i, w := range waits {
				select {
				case <-w.done:
					waits = append(waits[:i:i], waits[i+1:]...)
					release(t, w.want(t))
					return true
				default:
				}
			}
			return false
		})
	}
}

// TestAQueueThatCannotBeUsed: where nobody may publish, or listen, any more, a caller
// that waits is served by its heartbeats or learns, soon, that it has not the right;
// one that comes later learns it at once.
func TestAQueueThatCannotBeUsed(t *testing.T) {
	testaid.Nightly(t, "a client checks its rights only every ten seconds")
	t.Parallel()
	for name, rights := range map[string][]string{
		"publish": {"-publish"}, "subscribe": {"-subscribe"}, "channels": {"resetchannels"}, "sorted sets": {"-@sortedset"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 3)
			urls := rs.asUser("u")
			var events eventLog
			lk := open(t, urls, &redlock.Options{Observer: events.observe})
			held := mustAcquire(t, lk, "x", nil)
			w := enqueue(t, lk, "x", redlock.AcquireOptions{})
			rs.deny("u", rights...)
			if name == "subscribe" { // a subscription that stands needs no right
				rs.cutSubscriptions()
			}
			events.await(t, redlock.EventNodeRefused, "", 2)
			_ = held.Release(t.Context())
			select {
			case <-w.done:
			case <-time.After(patience):
				t.Fatal("it waits in vain")
			}
			if w.err != nil {
				wantErrors(t, w.err, []error{redlock.ErrNotPermitted})
			}
			t.Logf("after %v: %v", w.took, w.err)

			var err error
			wantNewcomersRefused(t, urls, func(late *redlock.Locker) bool {
				err = refusal(t, late, "y")
				return err != nil
			})
			wantErrors(t, err, []error{redlock.ErrNotPermitted, redlock.ErrUnfit}, redlock.ErrHeld)
		})
	}
}
