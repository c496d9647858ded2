//go:build !linux

package stores

import (
	"context"
	"fmt"
)

// startDurable fails: testkit runs these servers on Linux only.
func startDurable(_ context.Context, kind string, _ int) (*Servers, error) {
	return nil, fmt.Errorf("own servers of %s need Linux: give -nodes", kind)
}
