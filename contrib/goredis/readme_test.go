package goredis_test

import (
	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/contrib/goredis"
)

// This example from README.md is here so that it is compiled.

func _(client *redis.Client) (*redlock.Locker, error) {
	lk, err := goredis.New(&redlock.Options{BestEffort: true}, client)
	return lk, err
}
