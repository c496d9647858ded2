//go:build linux

package compat

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/cliproc"
)

// TestStoredModes opens the needs of best-effort clients, the key adopted and a self-stored configuration, in the
// namespaces that modes.sh has filled.
func TestStoredModes(t *testing.T) {
	t.Parallel()
	for _, r := range releasesSince(v05) {
		t.Run(r.name, func(t *testing.T) {
			current := today(t)
			s := startDurable(t, copyOf(t, r.path("stored", "modes")))
			needsKey := "besteffort"
			if r.version >= v06 {
				needsKey = "needs"
			}
			moveToThePresent(t, s, "*:"+needsKey)
			if r.version >= v06 {
				t.Run("self-stored", func(t *testing.T) { opensSelfStored(t, s, s.client(current, "")) })
			}
			t.Run(needsKey, func(t *testing.T) { honoursNeeds(t, s, current) })
			t.Run("adopted", func(t *testing.T) { sparesLongLeases(t, s.client(current, "switched")) })
		})
	}
}

// microsIn2100 matches the times that the servers' clocks showed during a recording.
var microsIn2100 = regexp.MustCompile(`\b41024\d{11}\b`)

// moveToThePresent changes the dates in the matching keys, as if they had been recorded a minute ago. A need counts for only
// nine days, and the servers cannot return to the year 2100, because a checked client would refuse their clocks.
func moveToThePresent(t *testing.T, s servers, pattern string) {
	shift := time.Until(year2100).Microseconds() + time.Minute.Microseconds()
	for _, node := range s.masters {
		for _, key := range keys(t, node, pattern) {
			do(t, node, "SET", key, microsIn2100.ReplaceAllStringFunc(do(t, node, "GET", key).(string), func(digits string) string {
				micros, _ := strconv.ParseInt(digits, 10, 64) // the pattern allows only numbers
				return strconv.FormatInt(micros-shift, 10)
			}))
		}
	}
}

// honoursNeeds checks that init accepts only the settings that suit all recorded clients.
func honoursNeeds(t *testing.T, s servers, c cliproc.Client) {
	for _, try := range []struct {
		namespace, flag string
		code            int
	}{
		{"long", "--max-ttl=9m59s", exitConfig},
		{"long", "--max-ttl=10m", 0},
		{"plain", "--plain-keys=false", exitConfig},
		{"plain", "--plain-keys", 0},
		{"quorum", "--quorum=2", exitConfig},
		{"quorum", "--quorum=3", 0},
		{"several", "--plain-keys=false", exitConfig},
		{"several", "--plain-keys", exitConfig},
	} {
		if c := s.client(c, try.namespace); try.code == 0 {
			startInit(t, c, try.flag)
		} else {
			c.Want(t, try.code, "init", try.flag)
		}
	}
}

// opensSelfStored finds a configuration with a max-ttl of 4 s, which binds only checked clients.
func opensSelfStored(t *testing.T, s servers, c cliproc.Client) {
	c.Want(t, exitConfig, "run", "-n", "job", "true")
	checked := c.With("REDLOCK_MAX_TTL=4s")
	skipQuarantine(t, s, checked) // only init could have marked the nodes as durable
	sparesLongLeases(t, checked)
	bindsOnlyByForce(t, checked, c.With("REDLOCK_BEST_EFFORT=true", "REDLOCK_TTL=1h"))
}

// sparesLongLeases has a checked client meet two leases of an hour that are older than the configuration.
// Their holders rely on that time, so the client must not shorten them to max-ttl.
func sparesLongLeases(t *testing.T, checked cliproc.Client) {
	for _, name := range []string{"exclusive", "shared"} {
		checked.Want(t, exitHeld, "run", "-n", name, "true")
		if left := time.Duration(status(t, checked, name).RemainingMS) * time.Millisecond; left < 45*time.Minute {
			t.Errorf("the %s lease has only %v left", name, left)
		}
	}
}

// TestModesUnderBothVersions mixes checked and best-effort clients on a server that has no configuration yet.
func TestModesUnderBothVersions(t *testing.T) {
	t.Parallel()
	s := startBestEffort(t)
	t.Run("the release came first", func(t *testing.T) { sparesReleasedService(t, s) })
	t.Run("the release switches", func(t *testing.T) { switchToChecked(t, s, latest.command(t), today(t)) })
	t.Run("the release follows a switch", func(t *testing.T) { switchToChecked(t, s, today(t), latest.command(t)) })
}

const checkedMode = "REDLOCK_BEST_EFFORT=false"

// sparesReleasedService has a checked newcomer arrive while a released service holds no lock. Its init must not shut
// the service out.
func sparesReleasedService(t *testing.T, s servers) {
	namespace := newNamespace()
	service := s.client(latest.command(t), namespace).With("REDLOCK_TTL=10m")
	newcomer := s.client(today(t), namespace).With(checkedMode)
	token := service.TakesAfter(t, 0, "job")
	newcomer.Want(t, exitConfig, "init")
	service.TakesAfter(t, token, "-n", "job")
}

// switchToChecked has the first version force a configuration while long leases are held. The second must
// spare those leases, and cannot acquire any more of them.
func switchToChecked(t *testing.T, s servers, first, second cliproc.Client) {
	namespace := newNamespace()
	first, second = s.client(first, namespace), s.client(second, namespace)
	second.Want(t, 0, "acquire", "--ttl", "1h", "exclusive")
	second.Want(t, 0, "acquire", "--ttl", "1h", "--shared", "shared")
	first.With(checkedMode).Want(t, 0, "init", "--force")
	sparesLongLeases(t, second.With(checkedMode))
	second.Want(t, exitConfig, "run", "-n", "--ttl", "1h", "job", "true")
}
