// Package unwrap finds the optional interfaces of a backend that may be wrapped.
package unwrap

import "example.com/redlock/backend"

// Find returns the outermost of b and the backends inside it that implements T.
func Find[T any](b backend.Backend) (T, bool) {
	found, ok := b.(T)
	if wrapper, wraps := b.(backend.Wrapper); wraps && !ok {
		return Find[T](wrapper.Unwrap())
	}
	return found, ok
}
