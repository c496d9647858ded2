package memnode

import (
	"context"
	"time"
)

// local has the methods of quorum.Node that concern a network connection or a Redis Cluster. A node in memory has neither.
type local struct{}

// ConnectTime returns 0. This method is for package quorum, not for applications.
func (local) ConnectTime() time.Duration { return 0 }

// AwaitsAuthenticator returns false. This method is for package quorum, not for applications.
func (local) AwaitsAuthenticator() bool { return false }

// ExpectReply returns a function that does nothing. This method is for package quorum, not for applications.
func (local) ExpectReply() (read func()) { return func() {} }

// CanCheckAddress returns false. This method is for package quorum, not for applications.
func (local) CanCheckAddress() bool { return false }

// CheckAddress does nothing. This method is for package quorum, not for applications.
func (local) CheckAddress(context.Context) (moved bool, err error) { return false, nil }

// HashTag returns "". This method is for package quorum, not for applications.
func (local) HashTag() string { return "" }
