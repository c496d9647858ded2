package ui

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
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

func TestALateLineShowsItsTimeLikeOtherOutput(t *testing.T) {
	var line strings.Builder
	at := time.Now()
	newLogger(&line, false, slog.LevelInfo).Warn("redlock: earlier: waiting", "at", at)
	if !strings.Contains(line.String(), TimeText(at)) {
		t.Errorf("%q lacks %s", &line, TimeText(at))
	}
}

func TestALateEventKeepsItsName(t *testing.T) {
	for _, message := range []string{"This Redis server restarted, so locks are paused", "waiting until locks are available"} {
		if late, want := eventName("redlock: earlier: "+message), eventName("redlock: "+message); late != want {
			t.Errorf("got %q, want %q", late, want)
		}
	}
}
