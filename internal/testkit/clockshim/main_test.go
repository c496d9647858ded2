package clockshim_test

import (
	"log"
	"os"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	if strings.ContainsAny(os.TempDir(), " :") { // LD_PRELOAD cannot name such a path
		if err := os.Setenv("TMPDIR", "/tmp"); err != nil {
			log.Fatal(err)
		}
	}
	goleak.VerifyTestMain(m)
}
