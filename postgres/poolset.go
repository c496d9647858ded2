package postgres

import (
	"context"
)

// supply is the connections of one store. Its pools are all made before the first request.
type supply struct {
	// life ends all requests and logins.
	life   context.Context
	end    context.CancelFunc
	tasks  tasks
	demand demand
	pools  []*pool
}

func newSupply() *supply {
	s := &supply{}
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

func (s *supply) newRoute(from source, t terms) route {
	p := &pool{terms: t, source: from, demand: &s.demand, life: s.life, tasks: &s.tasks}
	s.pools = append(s.pools, p)
	return route{pool: p, census: newCensus(p)}
}

func (s *supply) newHosts() *hosts {
	distrust := func() {
		for _, p := range s.pools {
			p.distrust()
		}
	}
	return &hosts{distrust: distrust, tasks: &s.tasks, systems: make(map[string]string)}
}

// review has the pools go by a demand that has changed.
func (s *supply) review() {
	for _, p := range s.pools {
		p.review()
	}
}
