//go:build linux

package gates

import (
	"os"
	"testing"

	"example.com/redlock/test/internal/fixture"
)

func TestMain(m *testing.M) {
	if os.Getenv(roleEnv) != "" {
		os.Exit(play())
	}
	fixture.Main(m, 8, stopPostgres, stopMySQL)
}
