package ui

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// If a message were reworded again without its entry, its event would silently get a new name.
func TestRewordedMessagesAreStillLogged(t *testing.T) {
	var sources strings.Builder
	for _, dir := range []string{"cmd/redlock", "cmd/redlock/internal/config", "quorum", "internal/redis/membership"} {
		files, _ := filepath.Glob(filepath.Join("../../../..", dir, "*.go"))
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(file, "_test.go") {
				sources.Write(text)
			}
		}
	}
	asInSource := strings.NewReplacer("5 nodes", "%d nodes", "REDLOCK_NAMESPACE", `" + Variable("namespace") + "`)
	for message := range releasedEventNames {
		if !strings.Contains(sources.String(), asInSource.Replace(message)+`"`) {
			t.Errorf("nothing logs %q", message)
		}
	}
}

func TestALateEventKeepsItsName(t *testing.T) {
	for _, message := range []string{"This Redis server restarted, so locks are paused", "waiting until locks are available"} {
		if late, want := eventName("redlock: earlier: "+message), eventName("redlock: "+message); late != want {
			t.Errorf("got %q, want %q", late, want)
		}
	}
}
