package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

func TestAFailedRunKeepsTheServersLogsAcrossRestarts(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	p := planOf(client.Checked, beyondKept, func(ctx context.Context, in injection) error {
		return errors.Join(killed.apply(ctx, in), errors.New("the run is to fail"))
	})
	o := options{seed: 1, length: time.Minute, dir: t.TempDir()}
	var out strings.Builder
	dir := filepath.Join(o.dir, "one-1-logs")
	if p.run(t.Context(), o.seed, o.length).publish(o, &out) || !strings.Contains(out.String(), "logs are in "+dir) {
		t.Fatalf("no failure that names %s:\n%s", dir, &out)
	}
	text, err := os.ReadFile(filepath.Join(dir, "node-1.log"))
	if starts := strings.Count(string(text), "Server initialized"); starts != 2 {
		t.Errorf("the log shows %d starts, want 2: %v\n%s", starts, err, text)
	}
}

func TestTheOtherStoresWriteLogsToo(t *testing.T) {
	t.Parallel()
	for store, tt := range map[setup.Store]struct {
		start func(*testing.T) *setup.Setup
		want  string
	}{
		setup.Postgres:  {func(t *testing.T) *setup.Setup { return fixture.StartPostgres(t) }, "ready to accept connections"},
		setup.Etcd:      {func(t *testing.T) *setup.Setup { return fixture.StartEtcd(t, 1) }, "became leader"},
		setup.ZooKeeper: {func(t *testing.T) *setup.Setup { return fixture.StartZooKeeper(t, 2) }, "LOOKING"},
	} {
		t.Run(string(store), func(t *testing.T) {
			t.Parallel()
			s := tt.start(t)
			await.True(t, fixture.Patience, "each log says "+tt.want, func() bool {
				found := 0
				for _, text := range readLogs(s) {
					if strings.Contains(string(text), tt.want) {
						found++
					}
				}
				return found == len(s.Nodes)
			})
		})
	}
}
