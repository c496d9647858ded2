package httpgate

import (
	"reflect"
	"sync"

	"example.com/redlock/fence"
)

// requests is shared by all gates in the process, because several of them may share a Store.
var requests = registry{byResource: make(map[resource]map[*request]struct{})}

// registry tells the requests that are in a gate, or waiting at it, when a newer token has arrived.
type registry struct {
	mu         sync.Mutex // guards byResource
	byResource map[resource]map[*request]struct{}
}

type resource struct {
	store any // the Store, or the Gate if its Store cannot be a map key
	name  string
}

func (g *Gate) resource(name string) resource {
	if reflect.ValueOf(g.o.Store).Comparable() {
		return resource{g.o.Store, name}
	}
	return resource{g, name}
}

type request struct {
	claim     fence.Claim
	supersede func()
}

// add registers a request until remove is called. It calls supersede, perhaps repeatedly, if a conflicting request with a
// larger token is registered at the same time.
func (r *registry) add(res resource, claim fence.Claim, supersede func()) (remove func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	listed := r.byResource[res]
	if listed == nil {
		listed = make(map[*request]struct{})
		r.byResource[res] = listed
	}
	for other := range listed {
		switch {
		case claim.Shared && other.claim.Shared:
		case other.claim.Token < claim.Token:
			other.supersede()
		case other.claim.Token > claim.Token:
			supersede()
		}
	}
	added := &request{claim, supersede}
	listed[added] = struct{}{}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(listed, added)
		if len(listed) == 0 {
			delete(r.byResource, res)
		}
	}
}
