package redlock_test

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
)

// Every program links the Redis packages, even if it uses another store, so they must prepare their
// scripts and patterns on first use.
func TestRedisPackagesAllocateLittleAtStartup(t *testing.T) {
	const limit = 32 << 10
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^$")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1", "GORACE=atexit_sleep_ms=0")
	out, err := cmd.CombinedOutput()
	inits := regexp.MustCompile(`(?m)^init (\S+/(?:redisnode|quorum|internal/redis)\S*) .* (\d+) bytes`).FindAllStringSubmatch(string(out), -1)
	if err != nil || len(inits) == 0 {
		t.Fatalf("want a trace of the Redis packages, got error %v and:\n%s", err, out)
	}
	for _, m := range inits {
		if n, _ := strconv.Atoi(m[2]); n > limit {
			t.Errorf("%s allocates %d bytes at startup, want at most %d", m[1], n, limit)
		}
	}
}
