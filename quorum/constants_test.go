package quorum

import "example.com/redlock/internal/redis/membership"

// What the tests expect of the packages membership and admin.
const (
	requestTimeout          = membership.RequestTimeout
	scanCount               = 1000
	inspectBatch            = 64
	standingQuarantined     = "quarantined"
	standingUnfit           = "unfit"
	standingOutdated        = "outdated"
	standingUnreachable     = "unreachable"
	durablePermissionAdvice = "let the user run CONFIG GET (+config|get), or run redlock init as a user with that permission, so that the node can vote"
)
