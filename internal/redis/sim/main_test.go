package sim

import (
	"flag"
	"testing"

	"go.uber.org/goleak"

	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	flag.Parse()
	if testaid.RaceDetector && flag.Lookup("test.run").Value.String() == "" {
		_ = flag.Set("test.run", "^Test(WholeLibrary|Newcomers|LateUndoKeepsNewerLease)$") // in the other tests, the code under test has no goroutines
	}
	goleak.VerifyTestMain(m)
}
