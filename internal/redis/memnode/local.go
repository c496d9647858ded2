package memnode

import (
	"context"
	"time"
)

// local has the methods of quorum.Node that concern a network connection or a Redis Cluster. A node in memory has neither.
type local struct{}

// ConnectTime returns 0.
func (local) ConnectTime() time.Duration { return 0 }

// AwaitsAuthenticator returns false.
func (local) AwaitsAuthenticator() bool { return false }

// ExpectReply returns a function that does nothing.
func (local) ExpectReply() (read func()) { return func() {} }

// CanCheckAddress returns false.
func (local) CanCheckAddress() bool { return false }

// CheckAddress does nothing.
func (local) CheckAddress(context.Context) (moved bool, err error) { return false, nil }

// HashTag returns "".
func (local) HashTag() string { return "" }
