//go:build linux

package partition

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/shared/wait"
	"example.com/redlock/internal/testkit/netns"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/trial"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

func TestLocksWorkPastADeadNameserverAndASilentAddress(t *testing.T) {
	t.Parallel()
	// At each reconnect, a plain dialer waits for longer than this for the nameserver, and again for the address.
	const ttl = 3 * time.Second
	// The first connection has to wait for the system's resolver, which gives the nameserver 5 s.
	const connectWait = 10 * time.Second
	// Our dialer needs 200 ms for the next connection, which a renewal asks for when 1.8 s of validity are left.
	// A request times out after a second.
	const slack = time.Second
	for _, store := range []setup.Store{setup.Redis, setup.Postgres, setup.Etcd, setup.ZooKeeper} {
		t.Run(string(store), func(t *testing.T) {
			s := newSite(t, startOneServer, store)
			s.declare(withMaxTTL(ttl, s.URLs...))
			proxy := fixture.Proxy(t, s.Nodes[0].Addr())
			host, url := s.behindBadName(proxy.Addr())
			clients := 0
			trial.Run(t, func() error {
				clients++
				name := fmt.Sprint("client ", clients)
				c := s.clientOn(host, name, withMaxTTL(ttl, url)) // a new process knows nothing about the name
				return trial.Timed(slack, func() error {
					lease := s.try(c, name, connectWait)
					if lease == nil || !s.valid(lease) {
						return fmt.Errorf("the client has no lock after %v", connectWait)
					}
					proxy.Cut()
					if !stage.Sleep(s.ctx, ttl) || !s.valid(lease) {
						return errors.New("the lease has not outlasted a reconnect")
					}
					return nil
				})
			})
		})
	}
}

// Each command is a new process, which has to wait for the system's resolver.
func TestCommandsWaitForADeadNameserver(t *testing.T) {
	t.Parallel()
	command := filepath.Join(t.TempDir(), "redlock")
	fixture.Must(t, cliproc.Build("../../cmd/redlock", command))
	for _, store := range []setup.Store{setup.Redis, setup.Postgres, setup.Etcd, setup.ZooKeeper} {
		t.Run(string(store), func(t *testing.T) {
			s := newSite(t, startOneServer, store)
			host, url := s.behindBadName(s.Nodes[0].Addr())
			run := func(args string) error {
				argv := host.Command(slices.Concat([]string{command, "--nodes", url}, strings.Fields(args))...)
				if out, err := exec.CommandContext(s.ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
					return fmt.Errorf("%s: %w: %s", args, err, out)
				}
				return nil
			}
			trial.Run(t, func() error {
				return trial.Timed(500*time.Millisecond, func() error {
					initErr := run("init --force")
					return errors.Join(append(wait.Map([]string{"status job", "list", "break job"}, run), initErr)...)
				})
			})
		})
	}
}

func TestPostgresFindsThePrimaryAmongTheAddressesOfAName(t *testing.T) {
	s := newSite(t, startOneServer, setup.Postgres)
	s.declare(withMaxTTL(time.Minute, s.URLs...))
	standby, err := s.Nodes[0].Server.(*pgserver.Server).Standby(s.ctx)
	s.must(err)
	t.Cleanup(func() { s.must(standby.Stop()) })
	host, url := s.behindBadName(standby.Addr(), s.Nodes[0].Addr())
	s.acquire(s.clientOn(host, "client", withMaxTTL(time.Minute, url+"?target_session_attrs=read-write")), job)
}

// startOneServer starts a server on the machine's loopback interface.
func startOneServer(ctx context.Context, store setup.Store) (*setup.Setup, error) {
	switch store {
	case setup.Postgres:
		return setup.StartPostgres(ctx)
	case setup.Etcd:
		return setup.StartEtcd(ctx, 1)
	case setup.ZooKeeper:
		return setup.StartZooKeeper(ctx, 1)
	}
	return setup.StartRedis(ctx, 1, redisserver.Options{})
}

// behindBadName returns a host whose first nameserver is dead, and a URL with a name whose first address
// is silent. Its other addresses lead to the servers.
func (s *site) behindBadName(servers ...string) (host *netns.Host, url string) {
	const port = 7000
	network, err := netns.New()
	s.must(err)
	s.t.Cleanup(func() { s.must(network.Close()) })
	s.Network = network
	// Resolvers prefer the address that is most like the client's, so the order of the hosts matters.
	host, dead := s.newHost(), s.newHost()
	s.cut(host, dead)
	addresses := hosts{dead}
	for _, server := range servers {
		front := s.newHost()
		l, err := front.Listen(port)
		s.must(err)
		fixture.Forward(s.t, l, func() string { return server })
		addresses = append(addresses, front)
	}
	nameserver := s.newHost()
	stop, err := nameserver.ServeNames(addresses...)
	s.must(err)
	s.t.Cleanup(stop)
	return host.WithNameservers(dead, nameserver), strings.Replace(s.URLs[0], s.Nodes[0].Addr(), fmt.Sprint("store.test:", port), 1)
}
