// Package hidden gives the project's own packages those functions of package redlock that are not part of its API.
// Each is described where package redlock defines it, under the same name in lower case.
package hidden

import (
	"example.com/redlock"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/shared/private"
)

var root = private.Get[redlock.Locker, redlock.Lease, redlock.Options, redlock.AcquireOptions, quorum.Node]()

// AcquireFunc is a function with the signature of Locker.Acquire.
type AcquireFunc = private.AcquireFunc[redlock.Lease, redlock.AcquireOptions]

// These create a Locker, for the stores, contrib/goredis, locktest and tests.
var (
	NewLocker = root.NewLocker
	OpenNodes = root.OpenNodes
)

// These serve the packages that are built on the lock: elect, every, once, semaphore and locktest.
var (
	ComposeInTurn = root.ComposeInTurn
	ComposeAfter  = root.ComposeAfter
	Followed      = root.Followed
	WatchLeases   = root.WatchLeases
	CloseTest     = root.CloseTest
	Peek          = root.Peek
	UntilClose    = root.UntilClose
	LiveLeases    = root.LiveLeases
	OwnerLabel    = root.OwnerLabel
	Log           = root.Log
	AfterEnd      = root.AfterEnd
	DelayRelease  = root.DelayRelease
	LastLoss      = root.LastLoss
)
