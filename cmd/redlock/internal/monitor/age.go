package monitor

import (
	"slices"
	"strings"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
)

// LongLived names the locks that are held indefinitely on purpose, such as those of leaders. The store
// cannot tell them from a job that hangs. An entry that ends in * is a prefix.
type LongLived []string

// Check returns a usage error if an entry is neither a name nor a prefix.
func (ll LongLived) Check() error {
	for _, entry := range ll {
		if entry == "" || strings.Contains(strings.TrimSuffix(entry, "*"), "*") {
			return exit.Usagef("--long-lived takes a name, or a prefix followed by *, not %q", entry)
		}
	}
	return nil
}

func (ll LongLived) matches(name string) bool {
	return slices.ContainsFunc(ll, func(entry string) bool {
		prefix, isPrefix := strings.CutSuffix(entry, "*")
		return name == entry || isPrefix && strings.HasPrefix(name, prefix)
	})
}

// estimateSince fills in when l was acquired if the store does not say, as ZooKeeper does not once
// a lock has had a waiter. The token shows whether the earlier list has the same lease.
func (l *lock) estimateSince(earlier listing) {
	if !l.since.IsZero() || l.token == 0 {
		return
	}
	if old, found := earlier.find(l.name); found && old.token == l.token {
		l.since, l.firstSeen = old.since, old.firstSeen
		return
	}
	l.since, l.firstSeen = time.Now(), true
}

// oldest returns the exclusive lock that has been held longest, apart from the long-lived ones, or nil.
// Its since is zero if the age of none of them is known.
func (l listing) oldest() (oldest *lock) {
	for _, candidate := range l.locks {
		counts := candidate.kind == kindHeld && !candidate.longLived
		if counts && (oldest == nil || candidate.olderThan(oldest)) {
			oldest = candidate
		}
	}
	return oldest
}

// olderThan reports whether l was acquired before other. A lock of unknown age counts as the newest.
func (l *lock) olderThan(other *lock) bool {
	return !l.since.IsZero() && (other.since.IsZero() || l.since.Before(other.since))
}

// Age says how long ago the lock was acquired. It is empty if that is unknown.
func (l *lock) Age() string {
	switch {
	case l.since.IsZero():
		return ""
	case l.firstSeen:
		return "at least " + durationText(time.Since(l.since))
	}
	return durationText(time.Since(l.since))
}
