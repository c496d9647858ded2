package redisserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"example.com/redlock/internal/testkit/netns"
)

// MasterName is the name by which the sentinels know their master.
const MasterName = "mymaster"

// SentinelOptions configures a Sentinel set-up. The zero value is a master, a replica and three
// sentinels.
type SentinelOptions struct {
	Program string // as in Options; Redis 6.2 or later, or Valkey

	Sentinels int           // defaults to three; the quorum is a majority
	Replicas  int           // defaults to one
	DownAfter time.Duration // down-after-milliseconds; defaults to two seconds

	Password         string // for the default user of the data servers; optional
	SentinelPassword string // for the sentinels; optional

	Args         []string // command line options of each data server; they override the defaults
	SentinelArgs []string // command line options of each sentinel

	// TLS, if not nil, enables TLS for data servers, sentinels and replication.
	TLS *TLS

	// Network gives each member a host of its own. If it is nil, all members use the loopback interface.
	Network *netns.Network
}

// Sentinel is a master, its replicas and the sentinels that monitor them. Calling Restart on a killed
// member brings it back in its last role, without its data. The methods are safe for concurrent use,
// and stop waiting when their context ends.
type Sentinel struct {
	options   SentinelOptions
	group     group
	servers   []*Server
	sentinels []*Server
}

// StartSentinel starts the servers and waits until they are healthy, as Whole does. ctx limits only the
// startup.
func StartSentinel(ctx context.Context, o SentinelOptions) (*Sentinel, error) {
	if o.Sentinels < 0 || o.Replicas < 0 || o.DownAfter < 0 {
		return nil, errors.New("redisserver: a number in SentinelOptions is negative")
	}
	o.Sentinels = cmp.Or(o.Sentinels, 3)
	o.Replicas = cmp.Or(o.Replicas, 1)
	o.DownAfter = cmp.Or(o.DownAfter, 2*time.Second)
	s := &Sentinel{options: o, group: group{program: o.Program, tls: o.TLS, network: o.Network}}
	err := s.start(ctx)
	if err != nil {
		_ = s.Stop() // the first error says more
		return nil, err
	}
	return s, nil
}

func (s *Sentinel) start(ctx context.Context) error {
	o := s.options
	places, err := s.group.places(o.Sentinels + 1 + o.Replicas)
	if err != nil {
		return err
	}
	sentinelPlaces, dataPlaces := places[:o.Sentinels], places[o.Sentinels:]
	if o.Network != nil {
		// With one port for all, one host name can stand for all.
		for i := range sentinelPlaces {
			sentinelPlaces[i].port = places[0].port
		}
	}
	s.servers, err = s.group.start(ctx, dataMember, dataPlaces, func(int) []string {
		return append(passwordArgs(o.Password), o.Args...)
	})
	if err != nil {
		return err
	}
	err = replicate(ctx, s.servers[0], s.servers[1:])
	if err != nil {
		return err
	}
	s.sentinels, err = s.group.start(ctx, sentinelMember, sentinelPlaces, func(i int) []string {
		return s.sentinelArgs(sentinelPlaces, i)
	})
	if err != nil {
		return err
	}
	return s.Whole(ctx)
}

func passwordArgs(password string) []string {
	if password == "" {
		return nil
	}
	return []string{"--requirepass", password}
}

// replicate gives the replicas their master, for good. Had they been started with it, one that
// came up before the master would try again only a second later.
func replicate(ctx context.Context, master *Server, replicas []*Server) error {
	for _, replica := range replicas {
		for _, command := range [][]string{{"REPLICAOF", master.host.IP(), master.port()}, {"CONFIG", "REWRITE"}} {
			_, err := replica.Do(ctx, command...)
			if err != nil {
				return err
			}
		}
	}
	return poll(ctx, "the replicas", func() error { return checkInSync(ctx, master, replicas) })
}

// sentinelArgs tell the i-th sentinel of all other members, so that it need not discover them.
func (s *Sentinel) sentinelArgs(places []place, i int) []string {
	id := func(i int) string { return fmt.Sprintf("%020d%020d", places[i].port, i) }
	args := append(passwordArgs(s.options.SentinelPassword), "--sentinel", "myid", id(i))
	set := func(name string, values ...string) {
		args = append(args, "--sentinel", name, MasterName)
		args = append(args, values...)
	}
	set("monitor", s.servers[0].host.IP(), s.servers[0].port(), strconv.Itoa(s.majority()))
	set("auth-user", peerUser)
	set("auth-pass", userPassword)
	set("down-after-milliseconds", milliseconds(s.options.DownAfter))
	// After a split vote the next election waits twice this long. A promotion needs over a second.
	set("failover-timeout", "3000")
	for _, replica := range s.servers[1:] {
		set("known-replica", replica.host.IP(), replica.port())
	}
	for j, other := range places {
		if j != i {
			set("known-sentinel", other.host.IP(), strconv.Itoa(other.port), id(j))
		}
	}
	return append(args, s.options.SentinelArgs...)
}

func (s *Sentinel) majority() int { return s.options.Sentinels/2 + 1 }

// URL returns the address of the set-up, with all sentinels and both passwords, in the form that
// redlock.Open takes.
func (s *Sentinel) URL() string {
	u := url.URL{Scheme: s.sentinels[0].scheme() + "+sentinel", Host: addrList(s.sentinels), Path: "/" + MasterName}
	if s.options.Password != "" {
		u.User = url.UserPassword("", s.options.Password)
	}
	if s.options.SentinelPassword != "" {
		u.RawQuery = url.Values{"sentinel_password": {s.options.SentinelPassword}}.Encode()
	}
	return u.String()
}

// Sentinels returns the sentinels.
func (s *Sentinel) Sentinels() []*Server { return slices.Clone(s.sentinels) }

// Servers returns the data servers. The initial master comes first.
func (s *Sentinel) Servers() []*Server { return slices.Clone(s.servers) }

// Stop permanently stops all members. It is safe to call more than once.
func (s *Sentinel) Stop() error { return s.group.stop() }
