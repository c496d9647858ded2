//go:build linux

package gates

import (
	"os"
	"testing"

	"go.uber.org/goleak"

	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	if os.Getenv(roleEnv) != "" {
		os.Exit(play())
	}
	goleak.VerifyTestMain(testaid.Suite{M: m, TearDown: stopPostgres})
}
