package cronlock_test

import (
	"context"
	"time"

	"github.com/robfig/cron/v3"

	"example.com/redlock"
	cronlock "example.com/redlock/contrib/cron"
	"example.com/redlock/fence"
)

// This example from README.md is here so that it is compiled.

func _(ctx context.Context, lk *redlock.Locker, c *cron.Cron, backup func(context.Context, fence.Token) error) error {
	job, err := cronlock.NewJob(ctx, lk, "backup", 24*time.Hour, nil, func(ctx context.Context, l *redlock.Lease) error {
		return backup(ctx, l.Token())
	})
	if err != nil {
		return err
	}
	_, err = c.AddJob("CRON_TZ=UTC 0 3 * * *", job)
	return err
}
