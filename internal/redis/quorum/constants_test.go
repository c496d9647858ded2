package quorum

import "example.com/redlock/internal/redis/membership"

// These are the values that the tests expect the packages membership and admin to use.
const (
	requestTimeout          = membership.RequestTimeout
	scanCount               = 1000
	inspectBatch            = 64
	standingQuarantined     = "quarantined"
	standingUnfit           = "unfit"
	standingOutdated        = "outdated"
	standingUnreachable     = "unreachable"
	durablePermissionAdvice = "enable CONFIG GET on the server, if you can"
)
