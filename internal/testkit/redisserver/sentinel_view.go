package redisserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Master returns the master. It waits until a majority of the sentinels names one that answers as
// a master. So after a master was killed or frozen, it waits for the failover.
func (s *Sentinel) Master(ctx context.Context) (*Server, error) { return s.Successor(ctx, nil) }

// Successor is like Master, but waits for a master other than old.
func (s *Sentinel) Successor(ctx context.Context, old *Server) (*Server, error) {
	return pollFor(ctx, "a master", func() (*Server, error) { return s.checkMaster(ctx, old) })
}

// checkMaster returns the server that a majority names, if it is not old and answers as a master.
func (s *Sentinel) checkMaster(ctx context.Context, old *Server) (*Server, error) {
	votes := make(map[any]int)
	for _, sentinel := range s.sentinels {
		addr, err := ask[[]any](ctx, sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", MasterName)
		if err == nil {
			votes[addr[1]]++
		}
	}
	for _, server := range without(s.servers, old) {
		if votes[server.port()] >= s.majority() {
			return server, checkInSync(ctx, server, nil)
		}
	}
	return nil, fmt.Errorf("the votes by port are %v", votes)
}

// Whole waits until every sentinel names the same master and considers all members healthy, and the
// replicas have every write from before the call, so that a failover can succeed. It does not restart
// any member. A restarted sentinel uses Redis's slower default timing until Whole is called.
func (s *Sentinel) Whole(ctx context.Context) error {
	return poll(ctx, "a whole Sentinel set-up", func() error {
		master, err := s.checkMaster(ctx, nil)
		if err != nil {
			return err
		}
		for _, sentinel := range s.sentinels {
			err = errors.Join(hasten(ctx, sentinel), s.checkSentinel(ctx, sentinel, master))
			if err != nil {
				return err
			}
		}
		return checkInSync(ctx, master, without(s.servers, master))
	})
}

// hasten shortens the periods of a sentinel, which no file can set. In a failover it asks replicas
// for INFO once a second whatever is set here, and that bounds two of them.
func hasten(ctx context.Context, sentinel *Server) error {
	_, err := ask[string](ctx, sentinel, "SENTINEL", "DEBUG",
		"info-period", "300",
		"ask-period", "100",
		// A replica is not promoted if its INFO is five of these old.
		"ping-period", "400",
		// After four of these, a sentinel undoes a promotion that it has not heard of.
		"publish-period", "500",
		// A sentinel that was frozen or starved does nothing for this long.
		"tilt-period", "1000",
	)
	if err != nil && strings.Contains(err.Error(), "Unknown subcommand") { // Redis 6.2 keeps its own pace
		return nil
	}
	return err
}

// checkSentinel objects unless a sentinel sees all members well, around master.
func (s *Sentinel) checkSentinel(ctx context.Context, sentinel, master *Server) error {
	for _, want := range []struct {
		list   string
		count  int
		fields map[string]string
	}{
		{"MASTER", 1, map[string]string{"flags": "master", "port": master.port()}},
		{"REPLICAS", s.options.Replicas, map[string]string{"flags": "slave", "master-port": master.port(), "master-link-status": "ok"}},
		{"SENTINELS", s.options.Sentinels - 1, map[string]string{"flags": "sentinel"}},
	} {
		count, err := countMembers(ctx, sentinel, want.list, want.fields)
		if err != nil {
			return err
		}
		if count != want.count {
			return fmt.Errorf("SENTINEL %s on %s has %d with %v, not %d", want.list, sentinel.Addr(), count, want.fields, want.count)
		}
	}
	return nil
}

// countMembers counts the members with these fields in SENTINEL MASTER, REPLICAS or SENTINELS.
func countMembers(ctx context.Context, sentinel *Server, list string, fields map[string]string) (int, error) {
	members, err := ask[[]any](ctx, sentinel, "SENTINEL", list, MasterName)
	if list == "MASTER" {
		members = []any{members}
	}
	count := 0
	for _, member := range members {
		pairs, _ := member.([]any)
		matches := 0
		for pair := range slices.Chunk(pairs, 2) {
			value, wanted := fields[fmt.Sprint(pair[0])]
			// Valkey keeps this flag on other sentinels long after a failover.
			got := strings.TrimSuffix(fmt.Sprint(pair[1]), ",master_down")
			if wanted && got == value {
				matches++
			}
		}
		if matches == len(fields) {
			count++
		}
	}
	return count, err
}
