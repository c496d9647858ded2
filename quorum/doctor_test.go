package quorum

import (
	"context"
	"testing"
	"testing/synctest"

	"example.com/redlock/backend"
	"example.com/redlock/memnode"
)

// Checks that were not made had no finding, as if all were well.
func TestDoctorNamesWhatItCouldNotExamine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, err := New([]Node{memnode.New("a").Client().On(memnode.Examine, refuse(context.DeadlineExceeded))}, nil)
		if err != nil {
			t.Fatal(err)
		}
		b.Init(t.Context(), backend.InitOptions{})
		findings, err := b.Doctor(t.Context())
		if f := findingOf(findings, "reachable"); f.Severity != backend.SeverityWarning || err != nil {
			t.Errorf("%+v, %v", f, err)
		}
		_ = b.Close(t.Context())
	})
}
