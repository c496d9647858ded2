package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

func TestMain(m *testing.M) {
	client.Main(nil)
	fixture.Main(m, 8)
}

// planOf returns a plan with one fault, on one Redis.
func planOf(kind client.Kind, s severity, apply func(context.Context, injection) error) plan {
	p := onePlan()
	p.config.Kind = kind
	p.config.TTL = 2 * time.Second
	p.stretches = []stretch{{s, []track{{1, []fault{{label: "by hand", apply: apply}}}}}}
	return p
}

// playOnce plays a stretch on one Redis, and ends the run then. So it does the same on a slow machine.
func playOnce(t *testing.T, kind client.Kind, s severity, apply func(context.Context, injection) error) result {
	t.Helper()
	need.Installed(t, need.Redis)
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	p := planOf(kind, s, func(ctx context.Context, in injection) error {
		defer cancel()
		if err := apply(ctx, in); err != nil {
			t.Error(err)
		}
		return nil
	})
	res := p.run(ctx, 1, time.Minute)
	if res.err != nil {
		t.Fatal(res.err)
	}
	if res.report.Violates(history.Evidence) {
		t.Fatalf("got the violations %v, want none for a lack of evidence", res.report.Violations)
	}
	return res
}

func TestANameThatStaysBlockedFailsTheRun(t *testing.T) {
	testaid.Nightly(t, "it plays faults in real time")
	need.Installed(t, need.Redis)
	t.Parallel()
	p := planOf(client.Checked, beyondLiveness, func(ctx context.Context, in injection) error {
		defer in.endFaults()
		in.turnsLimit = time.Second
		_, err := in.client.AcquireWithRetries(ctx, client.Request{Name: longName})
		return err
	})
	if err := p.run(t.Context(), 1, time.Minute).err; err == nil || !strings.Contains(err.Error(), `did not get "long"`) {
		t.Errorf("got error %v, want one that says that a client did not get the lock", err)
	}
}

func wantNoViolation(t *testing.T, res result) {
	t.Helper()
	for _, v := range res.report.Violations {
		t.Errorf("violation of %v", v)
	}
}

// flushes empties the node again and again, so that some flush meets a holder with time left.
func flushes(ctx context.Context, in injection) error {
	for range 12 {
		if err := flushed.apply(ctx, in); err != nil {
			return err
		}
		stage.Sleep(ctx, in.config.TTL/4)
	}
	return nil
}

func TestTheNaiveLockIsCaught(t *testing.T) {
	testaid.Nightly(t, "it plays faults in real time")
	res := playOnce(t, client.Naive, beyondKept, flushes)
	if !res.report.Violates(history.Exclusion) {
		t.Fatalf("no overlap in %s", res.summary())
	}
	o := options{seed: 1, length: time.Minute, dir: t.TempDir()}
	var out strings.Builder
	if res.publish(o, &out) {
		t.Error("the run has passed")
	}
	for _, want := range []string{"FAIL one", "VIOLATION of exclusion", "make chaos SEED=1 TIME=1m0s SETUP=one"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s", want, &out)
		}
	}
	for file, want := range map[string]string{"one-1.svg": "two holders for", "one-1.jsonl": `"kind":"granted"`} {
		if text, err := os.ReadFile(filepath.Join(o.dir, file)); !strings.Contains(string(text), want) {
			t.Errorf("no %q in %s: %v", want, file, err)
		}
	}
}

func TestOurLockBearsWhatTheNaiveOneDoesNot(t *testing.T) {
	testaid.Nightly(t, "it plays faults in real time")
	wantNoViolation(t, playOnce(t, client.Checked, beyondKept, flushes))
}

func TestAShortRunSaysWhatItHasNotChecked(t *testing.T) {
	const patience = 10 * time.Second
	for _, tt := range []struct {
		report history.Report
		want   []string
	}{
		{history.Report{}, []string{"lost leases", "long waits"}},
		{history.Report{PromisedGrants: 1, UnstalledTime: 2 * patience}, []string{"lost leases"}},
		{history.Report{PromisedGrants: 1, PromisedRenewals: 1, UnstalledTime: patience}, []string{"long waits"}},
		{history.Report{PromisedGrants: 1, PromisedRenewals: 1, UnstalledTime: 2 * patience}, nil},
	} {
		var out strings.Builder
		passed := result{report: &tt.report, patience: patience}.publish(options{}, &out)
		var got []string
		for _, rest := range strings.Split(out.String(), "NOT CHECKED: ")[1:] {
			what, _, _ := strings.Cut(rest, ".")
			got = append(got, what)
		}
		if !passed || !slices.Equal(got, tt.want) {
			t.Errorf("want %q as not checked:\n%s", tt.want, &out)
		}
	}
}

func TestALeaseIsKeptWithinThePromises(t *testing.T) {
	testaid.Nightly(t, "it plays faults in real time")
	wantNoViolation(t, playOnce(t, client.Checked, withinPromises, func(ctx context.Context, in injection) error {
		if err := scriptsFlushed.apply(ctx, in); err != nil {
			return err
		}
		return task{Request: client.Request{Name: "renewed"}, work: in.config.TTL * 3 / 2}.do(ctx, in.client)
	}))
}

func TestTheEndOfOneFaultDoesNotUndoAnother(t *testing.T) {
	testaid.Nightly(t, "it plays faults in real time")
	wantNoViolation(t, playOnce(t, client.Checked, beyondLiveness, func(ctx context.Context, in injection) error {
		link := in.client.Link(in.node)
		reconnect := silence.begin(link, in)
		if err := repliesLate.apply(ctx, in); err != nil {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, in.config.TTL)
		defer cancel()
		if takeTurn(limited, in.client, "unused") == nil {
			t.Error("a client that is cut off has taken a lock")
		}
		reconnect()
		return takeTurn(ctx, in.client, "unused")
	}))
}

// idleRun returns a run whose servers and clients do not run.
func idleRun(p plan, seed uint64) *run {
	r := &run{plan: p, seed: seed, Stage: &stage.Stage{Setup: &setup.Setup{}}}
	for i := range 5 {
		r.Nodes = append(r.Nodes, &setup.Node{Name: fmt.Sprint(i)})
		r.clients = append(r.clients, &stage.Client{Name: fmt.Sprint(i)})
	}
	return r
}

// firstInjections describes the first stretches of a plan.
func firstInjections(p plan, seed uint64) (injections []string) {
	for _, tracks := range idleRun(p, seed).schedule {
		for _, in := range slices.Concat(tracks...) {
			injections = append(injections, fmt.Sprintln(in.label, in.after, in.length, in.node.Name, in.client.Name, in.random.Int()))
		}
		if len(injections) > 50 {
			break
		}
	}
	return injections
}

func TestARoleThatNobodyHasIsAnError(t *testing.T) {
	r := idleRun(zooKeeperPlan(), 1)
	r.Ensemble = &zkserver.Cluster{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, find := range []role{leader, follower} {
		if n, err := find(ctx, injection{run: r}); n != nil || err == nil {
			t.Errorf("after a cancellation, the role returned %v, %v; want no node and an error", n, err)
		}
	}
}

func TestTheSeedChoosesTheFaults(t *testing.T) {
	for _, p := range append(plans(), partitionPlans()...) {
		if !slices.Equal(firstInjections(p, 1), firstInjections(p, 1)) || slices.Equal(firstInjections(p, 1), firstInjections(p, 2)) {
			t.Errorf("%s: seed 1 gives the faults %q, want the same each time and others for seed 2", p.name, firstInjections(p, 1))
		}
	}
}

func TestAnyStretchMayComeFirst(t *testing.T) {
	p := zooKeeperPlan()
	first := make(map[int]bool)
	for seed := range uint64(20) {
		for i := range idleRun(p, seed).schedule {
			first[i] = true
			break
		}
	}
	if len(first) != len(p.stretches) {
		t.Errorf("the stretches %v came first, want each of the %d", first, len(p.stretches))
	}
}

func TestBadArgumentsAreRefused(t *testing.T) {
	for args, want := range map[string]string{
		"-setup one,redis":      `there is no set-up "redis", only zookeeper, `,
		"-setup valkey":         "which make deps installs", // as the test does not run in the repository's root
		"-partition -setup one": "only split-cluster, split-sentinel",
		"-time 0s":              "not positive",
		"-parallel -1":          "cannot run at once",
		"-seed x":               "invalid value",
		"five":                  "unexpected argument",
	} {
		var out strings.Builder
		if code := command(t.Context(), strings.Fields(args), &out); code != exitUsage || !strings.Contains(out.String(), want) {
			t.Errorf("%s: exit code %d, and %q", args, code, &out)
		}
	}
}

func TestARunThatIsTooShortFails(t *testing.T) {
	testaid.Nightly(t, "it plays faults in real time")
	need.Installed(t, need.Redis)
	t.Parallel()
	var out strings.Builder
	code := command(t.Context(), []string{"-setup", "one", "-time", "1ns", "-out", t.TempDir()}, &out)
	if code != exitFailed || !strings.Contains(out.String(), "proves nothing") {
		t.Errorf("exit code %d, and %q", code, &out)
	}
}
