package integration

import (
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// site is a set of servers, and the cluster name that their clients use.
type site struct {
	urls    []string
	cluster string
}

func (s site) options(namespace string) *redlock.Options {
	return &redlock.Options{Namespace: namespace, Cluster: s.cluster, MaxTTL: 2 * time.Second, NodeTimeout: shortTimeout, Logger: quiet}
}

// wantMove has change move a namespace while one name is held and another is kept, and checks that the
// new servers respect both.
func wantMove(t *testing.T, namespace string, from, to site, change func() error) {
	t.Helper()
	before := open(t, from.urls, from.options(namespace))
	release(t, mustAcquire(t, before, "nightly", &redlock.AcquireOptions{MinHold: time.Hour}))
	first := mustAcquire(t, before, "x", nil)
	fixture.Must(t, change())

	after := openBlank(t, to.urls, to.options(namespace))
	second := mustAcquire(t, after, "x", nil)
	if first.Context().Err() == nil || second.Token() <= first.Token() {
		t.Errorf("token %d after %d, whose lease has ended with %v", second.Token(), first.Token(), first.Context().Err())
	}
	_, err := after.TryAcquire(t.Context(), "nightly", nil)
	if _, kept := errors.AsType[*redlock.KeptError](err); !kept {
		t.Errorf("the kept name: %v", err)
	}
}

// takeOver gives the namespace the configuration of s, and leaves old behind.
func (s site) takeOver(t *testing.T, namespace string, old []string) error {
	_, err := redlock.Reconfigure(t.Context(), s.urls, s.options(namespace), old)
	return err
}

// The new servers were tried out first, so they have the higher epoch and their final settings.
func TestMovesBetweenKindsOfRedis(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	oneShard := redisserver.ClusterOptions{Shards: 1, NodeTimeout: time.Second} // it lengthens the quarantine
	servers, cluster := start(t, 3).URLs(), startCluster(t, oneShard).urls()
	sentinel := fixture.StartSentinel(t, redisserver.SentinelOptions{DownAfter: calmTimeout}).URLs
	for namespace, move := range map[string]struct{ from, to site }{
		"servers-to-cluster":  {site{urls: servers}, site{urls: cluster}},
		"cluster-to-sentinel": {site{urls: cluster}, site{urls: sentinel}},
		"sentinel-to-servers": {site{urls: sentinel}, site{urls: servers}},
		"cluster-to-cluster":  {site{urls: cluster}, site{startCluster(t, oneShard).urls(), "second"}},
	} {
		t.Run(namespace, func(t *testing.T) {
			t.Parallel()
			open(t, move.to.urls, site{cluster: "trial"}.options(namespace))
			fixture.Must(t, move.to.takeOver(t, namespace, nil))
			change := func() error { return move.to.takeOver(t, namespace, move.from.urls) }
			wantMove(t, namespace, move.from, move.to, change)
			wantErrors(t, change(), []error{redlock.ErrBadOption}) // nothing is left to change
		})
	}
}

func TestAMoveToAnotherDatabase(t *testing.T) {
	t.Parallel()
	server := strings.TrimSuffix(start(t, 1).URLs()[0], "/0")
	from, to := site{[]string{server + "/1"}, "one"}, site{[]string{server + "/2"}, "two"}
	open(t, to.urls, from.options("redlock")) // so that both databases show the same
	wantMove(t, "redlock", from, to, func() error { return to.takeOver(t, "redlock", from.urls) })
}

func TestReplacingADeadServer(t *testing.T) {
	t.Parallel()
	rs := start(t, 4)
	urls := rs.URLs()
	from, to := site{urls: urls[:3]}, site{urls: urls[1:]}
	wantMove(t, "redlock", from, to, func() error {
		rs.Kill(0)
		return to.takeOver(t, "redlock", urls[:1])
	})
	// Only the nodes' history still ties the dead server to a configuration.
	wantErrors(t, to.takeOver(t, "redlock", urls[:1]), []error{redlock.ErrBadOption}, redlock.ErrNoQuorum)
}

// A master that is cut off from the old Cluster gets no fence, and grants until its timeout is over.
func TestLeavingAClusterOutlastsItsTimeout(t *testing.T) {
	t.Parallel()
	from := site{urls: startCluster(t, redisserver.ClusterOptions{Shards: 1, NodeTimeout: time.Hour}).urls()}
	to := site{urls: start(t, 1).URLs()}
	open(t, from.urls, from.options("redlock"))
	states, err := redlock.Reconfigure(t.Context(), to.urls, to.options("redlock"), from.urls)
	if err != nil || states[0].Left < time.Hour {
		t.Errorf("Reconfigure returned %+v, %v; want a quarantine of at least an hour", states, err)
	}
}
