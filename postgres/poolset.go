package postgres

import (
	"context"

	"example.com/redlock/internal/shared/contract"
)

// poolSet has the pools of one store, and the state that they share. All pools are made before the first
// request.
type poolSet struct {
	// lifeCtx is cancelled when the store closes, which aborts all requests and logins.
	lifeCtx context.Context
	end     context.CancelFunc
	tasks   tasks
	demand  demand
	pools   []*pool
}

func newPoolSet() *poolSet {
	s := &poolSet{demand: demand{parts: make(map[contract.CallID]int)}}
	s.lifeCtx, s.end = context.WithCancel(context.Background())
	return s
}

func (s *poolSet) newRoute(from source, t poolLimits) route {
	p := &pool{poolLimits: t, source: from, demand: &s.demand, lifeCtx: s.lifeCtx, tasks: &s.tasks}
	s.pools = append(s.pools, p)
	return route{pool: p, admission: newAdmission(p)}
}

func (s *poolSet) newHosts(login loginFunc) *hosts {
	invalidate := func() {
		for _, p := range s.pools {
			p.invalidate()
		}
	}
	return &hosts{invalidate: invalidate, tasks: &s.tasks, demand: &s.demand, login: login, systems: make(map[string]string)}
}

// rebalance lets the pools react to a change of demand.
func (s *poolSet) rebalance() {
	for _, p := range s.pools {
		p.rebalance()
	}
}
