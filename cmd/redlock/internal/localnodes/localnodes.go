// Package localnodes runs nodes on this machine, for "redlock up" and "redlock run --demo".
//
// Its one file, localnodes.go, starts them, reports those that end early, and stops them.
package localnodes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/testkit/embedded"
	"example.com/redlock/testkit/redisserver"
)

// Nodes are nodes that live as long as this process at most.
type Nodes struct {
	URLs    []string
	stops   []func() error
	servers []*redisserver.Server // those that are processes of their own
}

// Start starts n nodes, on ports from port on, or on free ones if it is 0.
// It returns those that it has started also with an error.
func Start(ctx context.Context, engine string, n, port int) (*Nodes, error) {
	nodes := &Nodes{}
	for i := range n {
		at := 0
		if port != 0 {
			at = port + i
		}
		switch engine {
		case "redis":
			s, err := redisserver.Start(ctx, redisserver.Options{Port: at})
			if err != nil {
				return nodes, err
			}
			nodes.add(s.URL(), s.Stop)
			nodes.servers = append(nodes.servers, s)
		case "embedded":
			s, err := embedded.Start(embedded.Options{Port: at})
			if err != nil {
				return nodes, err
			}
			nodes.add(s.URL(), s.Close)
		default:
			return nodes, exit.Usagef("--engine is %q, not auto, redis or embedded", engine)
		}
	}
	return nodes, nil
}

func (ns *Nodes) add(url string, stop func() error) {
	ns.URLs = append(ns.URLs, url)
	ns.stops = append(ns.stops, stop)
}

// Stop ends all nodes.
func (ns *Nodes) Stop() error {
	var errs []error
	for _, stop := range slices.Backward(ns.stops) {
		errs = append(errs, stop())
	}
	return errors.Join(errs...)
}

// Watch says of each server, until ctx ends, that it has ended by itself. The
// channel that it returns is closed when none is left.
func (ns *Nodes) Watch(ctx context.Context, log *slog.Logger) <-chan struct{} {
	allEnded := make(chan struct{})
	if len(ns.servers) == 0 {
		return allEnded
	}
	var left atomic.Int64
	left.Store(int64(len(ns.servers)))
	for _, s := range ns.servers {
		go func() {
			select {
			case <-ctx.Done():
			case <-s.Ended():
			}
			if ctx.Err() != nil {
				return
			}
			log.Error("node ended", "node", s.Addr(), "pid", s.Pid(), "how", s.HowEnded())
			if left.Add(-1) == 0 {
				close(allEnded)
			}
		}()
	}
	return allEnded
}

// EndedEarly is an error if servers that are to be ended now are gone already.
func (ns *Nodes) EndedEarly() error {
	var gone []string
	for _, s := range ns.servers {
		if !s.Alive() {
			gone = append(gone, s.Addr())
		}
	}
	if len(gone) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d nodes ended by themselves: %s", len(gone), len(ns.servers), strings.Join(gone, ", "))
}

// SuggestPort says what to do about err, with which a node did not start, if it
// is because its port is taken.
func SuggestPort(err error, port int) error {
	if errors.Is(err, exit.ErrUsage) {
		return err
	}
	l, taken := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if taken == nil {
		_ = l.Close() // it was for the answer only
		return err
	}
	return fmt.Errorf("port %d cannot be had, choose others with --port: %w", port, err)
}
