package admin

import (
	"errors"
	"fmt"
	"strings"

	"example.com/redlock/backend"
)

// nodeChecks are what every node is put to. The names are for users: they are
// listed in cmd/redlock/README.md.
var nodeChecks = []struct {
	name string
	of   func(*facts, *nodeFacts) backend.Finding
}{
	{"reachable", checkReachable},
	{"login", checkLogin},
	{"permissions", checkPermissions},
	{"version", checkVersion},
	{"mode", checkMode},
	{"sentinels", checkSentinels},
	{"failover", unlessBestEffort(checkFailover)},
	{"role", checkRole},
	{"distinct", unlessBestEffort(checkDistinct)},
	{"eviction", unlessBestEffort(checkEviction)},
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

// unlessBestEffort leaves out a check of something that a client with best effort does not heed.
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
	of   func(*facts, []backend.Vote) backend.Finding
}{
	{"nodes", checkNodes},
	{"slots", checkSlots},
	{"best effort", checkBestEffort},
	{"local time", checkLocalTime},
	{"leases", checkLeases},
	{"votes", checkVotes},
}

// A check makes a finding of the facts; whose it is and which check, is filled in
// afterwards. The zero finding, unknown, says that the facts do not tell: whatever
// hides the outcome is found by another check.
var unknown backend.Finding

func passed(format string, args ...any) backend.Finding {
	return backend.Finding{Severity: backend.SeverityOK, Text: fmt.Sprintf(format, args...)}
}

// withSeverity is v with another severity, and what to do.
func withSeverity(v backend.Finding, s backend.Severity, remedy string) backend.Finding {
	v.Severity, v.Remedy = s, remedy
	return v
}

// failed is the finding about a node that does not vote because of err.
func failed(err error, remedy string) backend.Finding {
	return backend.Finding{Severity: backend.SeverityFailure, Text: errorText(err), Remedy: remedy, Err: err}
}

// errorText is what err says, without saying that the node is unfit.
func errorText(err error) string {
	return strings.TrimPrefix(err.Error(), backend.ErrUnfit.Error()+": ")
}

// remedyOf is what to do about err, if package redisnode knew that, or else general.
func remedyOf(err error, general string) string {
	var known interface{ Remedy() string }
	if errors.As(err, &known) {
		return known.Remedy()
	}
	return general
}
