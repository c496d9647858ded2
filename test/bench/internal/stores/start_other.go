//go:build !linux

package stores

import (
	"context"
	"fmt"
)

// Start fails: testkit runs these servers on Linux only.
func Start(_ context.Context, kind string, _ int) (*Cluster, error) {
	return nil, fmt.Errorf("own servers of %s need Linux: give -nodes", kind)
}
