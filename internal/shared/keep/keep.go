// Package keep keeps a name until a date on any store that keeps names.
package keep

import (
	"context"
	"fmt"
	"time"

	"example.com/redlock/backend"
)

// Until has k keep its name until end. A Keeper that is no backend.UntilKeeper can do so only within
// limits.MaxKeep.
func Until(ctx context.Context, k backend.Keeper, limits backend.Limits, end time.Time) error {
	if dated, ok := k.(backend.UntilKeeper); ok {
		return dated.KeepUntil(ctx, end)
	}
	left := max(time.Until(end), time.Millisecond)
	if left > limits.MaxKeep {
		return fmt.Errorf("%w: this store supports a minimum hold of at most %v", backend.ErrUnsupported, limits.MaxKeep)
	}
	return k.Keep(ctx, left)
}
