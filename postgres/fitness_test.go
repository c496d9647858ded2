//go:build linux

package postgres

import (
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/backend"
)

func TestFsyncMayBeOffOnlyOnNeon(t *testing.T) {
	s := newSetup(t)
	s.finds("persistence", backend.SeverityWarning)
	s.at(s.url+"?neon.safekeepers=").finds("persistence", backend.SeverityWarning)
	s.at(s.url+"?neon.safekeepers=safekeeper.test:5454").finds("persistence", backend.SeverityOK)
}

func TestServerThatLacksAFeatureIsUnfit(t *testing.T) {
	for lacks, statement := range map[string]string{
		"pg_absent()":     "PERFORM pg_absent()",
		"pg_stat_absent":  "PERFORM FROM pg_stat_absent",
		"not implemented": "RAISE feature_not_supported USING MESSAGE = 'not implemented'",
		"NEWFANGLED":      "EXECUTE 'NEWFANGLED'",
	} {
		t.Run(lacks, func(t *testing.T) {
			s := newSetup(t)
			s.sql("CREATE FUNCTION @.fail() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN " + statement + "; END $$;" +
				"ALTER TABLE @.leases ADD CHECK (@.fail())")
			_, err := s.open().TryAcquire(t.Context(), "job", nil)
			s.want(err, redlock.ErrUnfit)
			if text := err.Error(); !strings.Contains(text, lacks) || strings.Contains(text, "redlock init") {
				t.Errorf("got %v, want an error that mentions %q and does not suggest redlock init", err, lacks)
			}
		})
	}
}
