package admin

import (
	"errors"
	"fmt"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lockerr"
)

// nodeChecks are run for every node. The names are for users: they are listed in
// docs/json.md.
var nodeChecks = []struct {
	name string
	run  func(*facts, *nodeFacts) backend.Finding
}{
	{"reachable", checkReachable},
	{"tls", checkTLS},
	{"login", checkLogin},
	{"permissions", checkPermissions},
	{"version", checkVersion},
	{"mode", checkMode},
	{"proxy", checkProxy},
	{"sentinels", checkSentinels},
	{"failover", unlessBestEffort(checkFailover)},
	{"identity", checkIdentity},
	{"role", checkRole},
	{"distinct", unlessBestEffort(checkDistinct)},
	{"eviction", checkEviction},
	{"writes", checkWrites},
	{"keys", checkKeys},
	{"configuration", checkConfiguration},
	{"declared", unlessBestEffort(checkDeclared)},
	{"quarantine", checkQuarantine},
	{"counters", unlessBestEffort(checkCounters)},
	{"persistence", unlessBestEffort(checkPersistence)},
	{"time", checkTime},
	{"clock", unlessBestEffort(checkClock)},
}

// unlessBestEffort skips a check of something that a best-effort client ignores.
func unlessBestEffort(check func(*facts, *nodeFacts) backend.Finding) func(*facts, *nodeFacts) backend.Finding {
	return func(f *facts, n *nodeFacts) backend.Finding {
		if f.BestEffort {
			return unknown
		}
		return check(f, n)
	}
}

// commonChecks are about all nodes together.
var commonChecks = []struct {
	name string
	run  func(*facts, []backend.Vote) backend.Finding
}{
	{"nodes", checkNodes},
	{"slots", checkSlots},
	{"best effort", checkBestEffort},
	{"local time", checkLocalTime},
	{"leases", checkLeases},
	{"votes", checkVotes},
}

// unknown is the finding of an inconclusive check. It is not reported, because another check finds the cause. Checks
// leave the Node and Check fields empty, and Doctor fills them in.
var unknown backend.Finding

// passed returns a finding without a problem.
func passed(format string, args ...any) backend.Finding {
	return backend.Finding{Severity: backend.SeverityOK, Text: fmt.Sprintf(format, args...)}
}

// withSeverity returns v with another severity, and a remedy.
func withSeverity(v backend.Finding, s backend.Severity, remedy string) backend.Finding {
	v.Severity = s
	v.Remedy = remedy
	return v
}

// failed returns the finding for a node that does not vote because of err.
func failed(err error, remedy string) backend.Finding {
	return backend.Finding{Severity: backend.SeverityFailure, Text: errorText(err), Remedy: remedy, Err: err}
}

// suggesting returns v with a remedy that may end with a redlock command.
func suggesting(v backend.Finding, remedy *cmdline.Suggestion) backend.Finding {
	v.Remedy = remedy.AttachTo(&v)
	return v
}

// failedSuggesting is failed for such a remedy.
func failedSuggesting(err error, remedy *cmdline.Suggestion) backend.Finding {
	return suggesting(failed(err, ""), remedy)
}

// errorText returns the text of err, without the prefix that says that the node is unfit.
func errorText(err error) string {
	return strings.TrimPrefix(err.Error(), lockerr.ErrUnfit.Error()+": ")
}

// remedyOf returns the remedy that err carries, or else general.
func remedyOf(err error, general string) string {
	var known interface{ Remedy() string }
	if errors.As(err, &known) {
		return known.Remedy()
	}
	return general
}
