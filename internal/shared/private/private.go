// Package private shares functions that are not part of the API between our public packages.
// Each variable is set when its function's package is initialized. Their types would need an import cycle.
package private

var (
	// ComposeInTurn is (*redlock.Locker).composeInTurn.
	ComposeInTurn any
	// AfterClose is (*redlock.Locker).afterClose. Released versions of contrib/goredis rely on its type.
	AfterClose any
	// UntilClose is (*redlock.Locker).untilClose.
	UntilClose any
	// AfterEnd is (*redlock.Lease).afterEnd.
	AfterEnd any
	// LiveLeases is (*redlock.Locker).liveLeases.
	LiveLeases any
	// DelayRelease is (*redlock.Lease).delayRelease.
	DelayRelease any
	// OpenRedisNodes is redisnode.openAll.
	OpenRedisNodes any
)
