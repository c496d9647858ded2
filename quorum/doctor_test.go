package quorum

import (
	"context"
	"testing"
	"testing/synctest"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/memnode"
)

// curt is a node that greets, and is too slow for what takes longer.
type curt struct{ Node }

func (curt) Examine(context.Context, protocol.Exam) (protocol.ExamReply, error) {
	return protocol.ExamReply{}, context.DeadlineExceeded
}

// Checks that were not made had no finding, as if all were well.
func TestDoctorNamesWhatItCouldNotExamine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, err := New([]Node{curt{memnode.New("a").Client()}}, nil)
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
