package clockshim_test

import (
	"log"
	"os"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	if strings.ContainsAny(os.TempDir(), " :") { // LD_PRELOAD cannot name such a path
		if err := os.Setenv("TMPDIR", "/tmp"); err != nil {
			log.Fatal(err)
		}
	}
	testaid.AllLong() // they start servers
	goleak.VerifyTestMain(m)
}
