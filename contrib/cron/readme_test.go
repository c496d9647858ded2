package cronlock_test

import (
	"context"

	"github.com/robfig/cron/v3"

	"example.com/redlock"
	cronlock "example.com/redlock/contrib/cron"
	"example.com/redlock/fence"
)

// This example from README.md is here so that it is compiled.

func _(ctx context.Context, lk *redlock.Locker, c *cron.Cron, backup func(context.Context, fence.Token) error) error {
	_, err := cronlock.AddJob(ctx, c, lk, "backup", "CRON_TZ=UTC 0 3 * * *", nil, func(ctx context.Context, l *redlock.Lease) error {
		return backup(ctx, l.Token())
	})
	return err
}
