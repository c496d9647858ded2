package once

import (
	"context"
	"sync/atomic"
)

// relay is the context with which a leader acquires a lease for its group. A lease keeps the values of that
// context, and it is not known beforehand which caller will use the lease, so the values can be replaced.
type relay struct {
	context.Context
	values atomic.Pointer[context.Context]
}

// passTo replaces the values of r with the values of m's context.
func (r *relay) passTo(m *member) { r.values.Store(new(context.WithoutCancel(m.values))) }

func (r *relay) Value(key any) any {
	if values := r.values.Load(); values != nil {
		return (*values).Value(key)
	}
	return r.Context.Value(key)
}
