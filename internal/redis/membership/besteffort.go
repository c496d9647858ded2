package membership

// BestEffortTerms says what a user of best effort gets, and what the risk is.
const BestEffortTerms = "holders reclaim their locks after a restart or a failover that they notice, but two clients may " +
	"hold a lock in some cases, such as a flush or an eviction"

// OrBestEffort is appended to the text of each refusal that best effort would avoid.
const OrBestEffort = "if a rare second holder is harmless, --best-effort (Options.BestEffort) skips this check"

// errReconfigured is why a best-effort client has no vote after a change of configuration.
var errReconfigured = &QuarantinedError{
	Why:   "was given another configuration, and only a client in the checked mode ends that quarantine",
	Stuck: true,
}
