//go:build linux

package compat

import (
	"slices"
	"strings"
	"testing"
)

// Best-effort clients before version 0.5 do not say what they need, so only their leases can protect them.
func TestTodayGivesWayToReleasedClientsWithBestEffort(t *testing.T) {
	t.Parallel()
	s := startBestEffort(t)
	for _, r := range releases {
		if r.recordsNeeds || !slices.ContainsFunc(r.stores, func(s store) bool { return s.name == bestEffort.name }) {
			continue
		}
		for _, setting := range []string{"REDLOCK_TTL=10m", "REDLOCK_PLAIN_KEYS=true"} {
			t.Run(r.name+" "+setting, func(t *testing.T) {
				namespace := newNamespace()
				service := s.client(r.command(t), namespace).With(setting)
				operator := s.client(today(t), namespace).With("REDLOCK_BEST_EFFORT=false")
				service.Want(t, 0, "acquire", namespace+"-import")
				if out := operator.Want(t, 69, "status"); !strings.Contains(out, "in use with best effort") {
					t.Errorf("status says %q", out)
				}
				operator.Want(t, 78, "init")
				service.Want(t, 0, "run", "-n", namespace+"-other", "true")
			})
		}
	}
}
