package gocronlock_test

import (
	"time"

	"github.com/go-co-op/gocron/v2"

	"example.com/redlock"
	gocronlock "example.com/redlock/contrib/gocron"
)

// This example from README.md is here so that it is compiled.

func _(lk *redlock.Locker, backup func()) error {
	locker, err := gocronlock.NewLocker(lk, 24*time.Hour, nil)
	if err != nil {
		return err
	}
	s, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker), gocron.WithLocation(time.UTC))
	if err != nil {
		return err
	}
	_, err = s.NewJob(gocron.CronJob("0 3 * * *", false), gocron.NewTask(backup), gocron.WithName("backup"))
	return err
}
