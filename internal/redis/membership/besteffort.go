package membership

// OrBestEffort is appended to the text of each refusal that best effort would avoid.
const OrBestEffort = "best effort (--best-effort, Options.BestEffort) does without this check, " +
	"but then two may hold a lock for up to a TTL after a server has lost keys"

// errReconfigured is why a client with best effort has no vote after a change of configuration.
var errReconfigured = &QuarantinedError{
	Why:   "was given another configuration, and only a client without best effort ends that quarantine",
	Stuck: true,
}
