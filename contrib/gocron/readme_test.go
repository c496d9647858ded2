package gocronlock_test

import (
	"context"

	"github.com/go-co-op/gocron/v2"

	"example.com/redlock"
	gocronlock "example.com/redlock/contrib/gocron"
	"example.com/redlock/fence"
)

// This example from README.md is here so that it is compiled.

func _(s gocron.Scheduler, lk *redlock.Locker, backup func(context.Context, fence.Token) error) error {
	_, err := gocronlock.NewJob(s, lk, "backup", "CRON_TZ=UTC 0 3 * * *", nil, func(ctx context.Context, l *redlock.Lease) error {
		return backup(ctx, l.Token())
	})
	return err
}
