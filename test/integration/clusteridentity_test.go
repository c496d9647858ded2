package integration

import (
	"fmt"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
)

// twoClusters are ours, of three shards, and a stranger that has all slots of another.
type twoClusters struct {
	members  []*redisserver.Server // in the order of the slots
	stranger *redisserver.Server
}

// clusterLogins are those of the default user and of the released one, which may not run CLUSTER SLOTS.
var clusterLogins = map[string]string{"WithNodeIDs": "//", "WithoutNodeIDs": "//redlock:PASSWORD@"}

func TestClusterBesideAnother(t *testing.T) {
	t.Parallel()
	ours := startCluster(t, redisserver.ClusterOptions{NodeTimeout: calmTimeout})
	other := startCluster(t, redisserver.ClusterOptions{Shards: 1, NodeTimeout: calmTimeout})
	ours.asReleasedUser(t)
	other.asReleasedUser(t)
	c := twoClusters{[]*redisserver.Server{ours.master(t, 1000), ours.master(t, 8500), ours.master(t, 15500)}, other.Servers()[0]}
	for name, test := range map[string]func(*testing.T){
		"AnAddressIsReused":      c.testReusedAddress,
		"ANewClientOutvotesIt":   c.testNewClient,
		"OnlyTheStrangerAnswers": c.testCutOff,
		"OneAgainstOne":          c.testTie,
		"TheClusterIsBuiltAnew":  c.testRebuilt,
	} {
		t.Run(name, func(t *testing.T) {
			if name == "OneAgainstOne" {
				testaid.Nightly(t, "there is a tie only if both hosts answer within a second")
			}
			t.Parallel()
			test(t)
		})
	}
}

// open returns a client in a namespace of the test's own, which the released user may use.
func (c twoClusters) open(t *testing.T, url string, network *clientNetwork) *redlock.Locker {
	namespace := sentinelNamespace(t)
	for _, s := range append([]*redisserver.Server{c.stranger}, c.members...) {
		askMember(t, s, "ACL", "SETUSER", "redlock", "~"+namespace+":*", "&"+namespace+":*")
	}
	return dialOpen(t, url, network.dial, redlock.Options{Namespace: namespace, NodeTimeout: nodeTimeout})
}

// awaitFirstSlot waits until the state of the first slot has a text.
func awaitFirstSlot(t *testing.T, lk *redlock.Locker, text string) {
	t.Helper()
	await.True(t, patience, "the slot says: "+text, func() bool {
		state := lk.Nodes(t.Context())[0]
		return strings.Contains(fmt.Sprint(state.Standing, state.Err), text)
	})
}

func (c twoClusters) wantStrangerUntouched(t *testing.T) {
	t.Helper()
	if keys := askMember(t, c.stranger, "KEYS", sentinelNamespace(t)+":*").([]any); len(keys) > 0 {
		t.Errorf("the other cluster has the keys %v", keys)
	}
}

// The other members still send the client to the address, as they do until a failover.
func (c twoClusters) testReusedAddress(t *testing.T) {
	for listed, members := range map[string][]*redisserver.Server{"NotListed": c.members[1:], "Listed": c.members, "TheOnlyHost": c.members[:1]} {
		for user, login := range clusterLogins {
			t.Run(listed+user, func(t *testing.T) {
				var network clientNetwork
				lk := c.open(t, strings.Replace(seededBy(members...)[0], "//", login, 1), &network)
				declare(t, lk)
				reused := c.members[0].Addr()
				network.reassign(reused, c.stranger.Addr())
				awaitFirstSlot(t, lk, reused+" is not a member of the cluster")
				warmUp(t, lk)
				c.wantStrangerUntouched(t)

				network.reassign(reused, reused)
				await.True(t, patience, "the slot votes again", func() bool { return lk.Nodes(t.Context())[0].Err == nil })
			})
		}
	}
}

// Each client asks the hosts in another order.
func (c twoClusters) testNewClient(t *testing.T) {
	url := seededBy(c.stranger, c.members[0], c.members[1])[0]
	for range 3 {
		for _, login := range clusterLogins {
			declare(t, c.open(t, strings.Replace(url, "//", login, 1), new(clientNetwork)))
		}
	}
	c.wantStrangerUntouched(t)
}

func (c twoClusters) testTie(t *testing.T) {
	lk := c.open(t, seededBy(c.stranger, c.members[0])[0], new(clientNetwork))
	if err := lk.Nodes(t.Context())[0].Err; !strings.Contains(fmt.Sprint(err), "belong to different clusters") {
		t.Errorf("a new client does not refuse to guess: %v", err)
	}
}

func (c twoClusters) testCutOff(t *testing.T) {
	for listed := 1; listed <= 2; listed++ {
		var network clientNetwork
		lk := c.open(t, seededBy(c.members[:listed]...)[0], &network)
		declare(t, lk)
		network.reassign(c.members[0].Addr(), c.stranger.Addr())
		for _, member := range c.members[1:] {
			network.reassign(member.Addr(), "127.0.0.1:0")
		}
		awaitFirstSlot(t, lk, "is not a member of the cluster")
	}
}

func (c twoClusters) testRebuilt(t *testing.T) {
	var network clientNetwork
	url := seededBy(c.members...)[0]
	running := c.open(t, url, &network)
	declare(t, running)
	fresh := c.open(t, seededBy(c.stranger)[0], new(clientNetwork))
	declare(t, fresh)
	for _, member := range c.members {
		network.reassign(member.Addr(), c.stranger.Addr())
	}
	awaitRecovery(t, running)
	mustAcquire(t, running, "x", nil)
	_, err := fresh.TryAcquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrHeld})
}

// The two masters say nothing alike, and the user may not ask for node ids.
func TestClusterOfTwoShardsBehindOneName(t *testing.T) {
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{Shards: 2, NodeTimeout: calmTimeout})
	c.asReleasedUser(t)
	for _, member := range c.Servers() {
		var network clientNetwork
		network.reassign("service.test:6379", member.Addr())
		lk := dialOpen(t, "redis+cluster://redlock:PASSWORD@service.test", network.dial, redlock.Options{Quorum: 3, NodeTimeout: nodeTimeout})
		declare(t, lk)
		warmUp(t, lk)
	}
}
