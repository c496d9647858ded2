package redisserver

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"

	"example.com/redlock/internal/testkit/internal/loopback"
	"example.com/redlock/internal/testkit/netns"
)

// Members have two users beside the default one, which is left to the tests.
const (
	adminUser    = "testkit-admin" // sends what Do sends
	peerUser     = "testkit-peer"  // replicas and sentinels log in as this one
	userPassword = "testkit"
)

// group owns the processes and the ports of a set-up.
type group struct {
	program string
	tls     *TLS
	network *netns.Network
	members []*Server
	ports   []loopback.Port
}

// busOffset leads from a member's port to that of its cluster bus. Redis 6.2 has no setting for it.
const busOffset = 10000

// reserve picks n ports with their bus ports, and keeps them until stop. Members are told each other's before they start.
func (g *group) reserve(n int) ([]int, error) {
	numbers := make([]int, n)
	for i := range numbers {
		port, bus, err := loopback.FreePair(busOffset)
		if err != nil {
			return nil, err
		}
		g.ports = append(g.ports, port, bus)
		numbers[i] = port.Number
	}
	return numbers, nil
}

// place is where a member listens.
type place struct {
	host *netns.Host
	port int
}

// places picks n places with different ports. In a network each also has a host of its own.
func (g *group) places(n int) ([]place, error) {
	ports, err := g.reserve(n)
	if err != nil {
		return nil, err
	}
	places := make([]place, n)
	for i, port := range ports {
		places[i].port = port
		if g.network != nil {
			places[i].host, err = g.network.AddHost()
			if err != nil {
				return nil, err
			}
		}
	}
	return places, nil
}

// start starts a member in each place, all at once. args returns the options of the i-th.
func (g *group) start(ctx context.Context, k kind, places []place, args func(i int) []string) ([]*Server, error) {
	servers := make([]*Server, len(places))
	err := inParallel(len(places), func(i int) (err error) {
		o := Options{Program: g.program, Host: places[i].host, Port: places[i].port, TLS: g.tls, Args: append(g.commonArgs(k), args(i)...)}
		servers[i], err = start(ctx, o, k)
		return err
	})
	for _, s := range servers {
		if s != nil {
			s.login = login{adminUser, userPassword}
			g.members = append(g.members, s)
		}
	}
	return servers, err
}

func (g *group) commonArgs(k kind) []string {
	args := userArgs(adminUser)
	if g.tls != nil {
		args = append(args, "--tls-replication", "yes")
	}
	if k == dataMember {
		args = append(args, replicationArgs()...)
	}
	return args
}

func userArgs(name string) []string {
	return []string{"--user", name, "on", ">" + userPassword, "~*", "&*", "+@all"}
}

func (g *group) stop() error {
	err := inParallel(len(g.members), func(i int) error { return g.members[i].Stop() })
	for _, port := range g.ports {
		port.Release()
	}
	return err
}

func inParallel(n int, do func(i int) error) error {
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { errs[i] = do(i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (s *Server) port() string {
	_, port, _ := net.SplitHostPort(s.Server.Addr())
	return port
}

// addrList returns the addresses of servers as a URL has them.
func addrList(servers []*Server) string {
	var addrs []string
	for _, s := range servers {
		addrs = append(addrs, s.Addr())
	}
	return strings.Join(addrs, ",")
}

// without returns all servers but one.
func without(servers []*Server, one *Server) []*Server {
	return slices.DeleteFunc(slices.Clone(servers), func(s *Server) bool { return s == one })
}
