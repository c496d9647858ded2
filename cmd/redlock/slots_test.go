//go:build linux

package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/semaphore"
)

func TestFiveSlotsOnEveryStoreAtScale(t *testing.T) {
	testaid.Nightly(t, "it runs a crowd of processes on each store")
	t.Parallel()
	for _, kind := range allStores {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			newStore(t, kind).servesFiveAtATime(t)
		})
	}
}

// servesFiveAtATime queues callers for five slots. Then it ends one holder at a time, and two of
// them by KILL. The first waiter must get that very slot. The journal finds a slot that two have.
func (s testStore) servesFiveAtATime(t *testing.T) {
	const slots = 5
	callers := 3 * slots
	if soak.On() {
		callers = 10 * slots
	}
	killed := []int{2, 8}
	name, book := lockName(t), journal(t.TempDir())
	sem, err := semaphore.New(s.open(t), name, slots)
	if err != nil {
		t.Fatal(err)
	}
	var (
		all  []*process
		ends []func()
	)
	for i := range callers {
		ttl := "30"
		if slices.Contains(killed, i) {
			ttl = sessionTTL
		}
		cmd := command(t, append(s.env(), book.env()),
			"run", "--json", "--slots", strconv.Itoa(slots), "--ttl", ttl, "--owner", strconv.Itoa(i), name, "-c", recordStart+"exec cat")
		input, end := newBarrier(t)
		cmd.Stdin = input
		all, ends = append(all, startCommand(t, cmd)), append(ends, end)
		all[i].AwaitStderr(`"event"`) // cheaper than to ask the store all the time
		await.True(t, patience, fmt.Sprint("caller ", i, " runs or is queued"), func() bool {
			if i < slots {
				return len(book.entries(t)) > i
			}
			st, err := sem.Inspect(t.Context())
			return err == nil && st.Waiting == i+1-slots
		})
	}
	for i, p := range all {
		if slices.Contains(killed, i) {
			p.Signal(syscall.SIGKILL)
		} else {
			ends[i]()
			p.WantExit(0)
		}
		want := min(i+1+slots, callers)
		await.True(t, patience, fmt.Sprint("the next caller follows caller ", i), func() bool { return len(book.entries(t)) >= want })
		if got := book.entries(t); len(got) != want {
			t.Fatalf("%d callers have begun after %d have ended, want %d: %v", len(got), i+1, want, got)
		}
	}
	entries := book.entries(t)
	for i, e := range entries {
		exists := number(t, e.slot) < slots
		if e.owner != strconv.Itoa(i) || e.slot != entries[i%slots].slot || !exists {
			t.Errorf("in place %d, caller %s got slot %s, want caller %[1]d and slot %[4]s, which must be below %d",
				i, e.owner, e.slot, entries[i%slots].slot, slots)
		}
	}
}

// startWaiter returns a run that waits in the queue of a semaphore, behind so many others.
func startWaiter(t *testing.T, name, slots, owner string, behind int) *process {
	t.Helper()
	p := start(t, "run", "--slots", slots, "--owner", owner, name, "true")
	awaitByCommand(t, owner+" is queued", func() bool {
		return strings.Contains(run(t, "status", "--slots", slots, name).stdout, fmt.Sprintf("%d. in line: %q", behind+1, owner))
	})
	return p
}

func TestAllSlotsAreTaken(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	startHolder(t, "--slots", "2", name)
	run(t, "run", "-n", "--slots", "2", name, "sh", "-c", "echo $REDLOCK_SLOT; exit 3").want(t, 3, "1\n")
	run(t, "run", "--slots", "2", "--max-hold", "0.1", name, "sleep", "1000").want(t, 124, "")
	startHolder(t, "--slots", "2", name)
	refused := func() {
		for flags, code := range map[string]int{"-n": 75, "-w 0.2": 75, "-w 0.2 --json": 75, "-n -E 9": 9} {
			r := run(t, slices.Concat([]string{"run", "--slots", "2"}, strings.Fields(flags), []string{name, "true"})...)
			r.check(t, code, onStderr.has(name+" has no free slot (of 2)"), onStderr.lacks("#"))
		}
	}
	refused()
	waiter := startWaiter(t, name, "2", "ann", 0) // from now on a wait ends before the entrance
	refused()
	run(t, "run", "-n", "--if-held", "skip", "--slots", "2", name, "echo", "ran").check(t, 0, onStdout.is(""), onStderr.is(""))
	waiter.AwaitStderr("waiting: " + name + " has no free slot")
	waiter.Signal(syscall.SIGTERM)
	waiter.WantExit(143)
}

func TestAnOutageIsAboutTheSemaphore(t *testing.T) {
	t.Parallel()
	net := newPartition(t)
	net.cut(3)
	r := run(t, net.victim("run", "--connect-wait", "0.1", "--slots", "2", "import", "true")...)
	r.check(t, 69, onStderr.has("acquire import: "), onStderr.lacks("#"))
}

func TestTheCommandKnowsItsSlot(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	startHolder(t, "--slots", "2", name)
	r := run(t, "run", "--slots", "2", name, "-c", `echo $REDLOCK_SLOT $REDLOCK_KEY $REDLOCK_FENCE; `+binary+` status --json "$REDLOCK_KEY"`)
	told, status, _ := strings.Cut(r.stdout, "\n")
	if want := fmt.Sprintf("1 %s#1 %d", name, decode[statusLine](t, status).Token); told != want || r.stderr != "" {
		t.Errorf("%+v, want %q", r, want)
	}
}

func TestRunsWithinASlot(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	within := func(slots string, inner ...string) result {
		return run(t, slices.Concat([]string{"run", "--slots", slots, name, binary, "run"}, inner, []string{"sh", "-c", "echo ${REDLOCK_SLOT-none}"})...)
	}
	within("1", name).want(t, 0, "none\n")
	within("2", "--slots", "2", name).want(t, 0, "1\n")
	within("1", "--slots", "1", name).want(t, 64, "")
	within("2", "--slots", "2", name, binary, "run", "--slots", "2", name).want(t, 64, "")
	within("1", name+"#0").want(t, 64, "")
	startHolder(t, name+"#1")
	within("2", "--slots", "2", "-w", "0.01", name).want(t, 75, "")
	// This process has outlived its slot.
	runEnv(t, []string{"REDLOCK_KEYS=" + name + "#0", "REDLOCK_FENCES=1"}, "run", "--slots", "1", name, "true").want(t, 0, "")
}

// wantLines checks that the output has these lines, each up to its length.
func (r result) wantLines(t *testing.T, code int, want ...string) {
	t.Helper()
	got := slices.Collect(strings.Lines(r.stdout))
	if r.code != code || r.stderr != "" || !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("%+v, want %d and %q", r, code, want)
	}
}

func TestStatusShowsTheSlots(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	run(t, "status", "--slots", "1", "--free", name).wantLines(t, 0, name+": 0 of 1 slot taken\n", "  slot 0: free\n")
	startHolder(t, "--slots", "2", "--owner", "ann", name)
	startHolder(t, "--slots", "2", "--owner", "bob", name)
	startHolder(t, "--owner", "cy", name+"#255")
	startWaiter(t, name, "2", "di", 0)
	startWaiter(t, name, "2", "ed", 1)

	ann, bob, di, ed := `  slot 0: held by "ann", token`, `  slot 1: held by "bob", token`, `  1. in line: "di"`, `  2. in line: "ed"`
	run(t, "status", "--free", name).wantLines(t, 0, name+": 3 slots taken\n", ann, bob, `  slot 255: held by "cy"`, di, ed)
	run(t, "status", "--free", "--slots", "3", name).wantLines(t, 0, name+": 2 of 3 slots taken\n", ann, bob, "  slot 2: free\n", di, ed)
	run(t, "status", "--slots", "2", name).wantLines(t, 0, name+": 2 of 2 slots taken\n", ann, bob, di, ed)
	run(t, "status", "-q", "--free", "--slots", "2", name).wantLines(t, 75)

	for flags, want := range map[string]string{
		"":          "false 2 di: 0 #0 ann, 1 #1 bob, 255 #255 cy,",
		"--slots 2": "true 2 di: 0 #0 ann, 1 #1 bob,",
		"--slots 3": "false 2 di: 0 #0 ann, 1 #1 bob, 2 #2 ,",
	} {
		st := decode[statusLine](t, run(t, append(strings.Fields("status --json "+flags), name)...).stdout)
		got := fmt.Sprint(st.Held, *st.Waiting, " ", st.Line[0].Owner, ":")
		for _, slot := range st.Slots {
			got += fmt.Sprintf(" %d %s %s,", slot.Slot, strings.TrimPrefix(slot.Name, name), slot.Owner)
		}
		if got != want {
			t.Errorf("%q: %q, want %q", flags, got, want)
		}
	}

	startHolder(t, "--owner", "flo", name)
	run(t, "status", name).wantLines(t, 0, name+`: held by "flo"`)
}

func TestStatusOfAPlainLockHasNoSlots(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("n", 512)
	run(t, "status", long).wantLines(t, 0, long+": free\n")
	if out := run(t, "status", "--json", lockName(t)).stdout; strings.Contains(out, `"slots"`) {
		t.Errorf("status printed %s, want no field \"slots\"", out)
	}
	url := ownServers(t, 1)[0]
	env := []string{"REDLOCK_NODES=" + url, "REDLOCK_PLAIN_KEYS=true"}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	redisDo(t, url, "SET", "user#1", "data of the application")
	runEnv(t, env, "status", "user").wantLines(t, 0, "user: free\n")
}

func TestSlotsDoNotHideAPartialLock(t *testing.T) {
	t.Parallel()
	urls := ownServers(t, 3)
	env := []string{"REDLOCK_NODES=" + strings.Join(urls, ",")}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	runEnv(t, env, "acquire", "build#1").mustSucceed(t)
	redisDo(t, urls[0], "SET", "redlock:{build}", "junk")
	runEnv(t, env, "status", "build").wantLines(t, 0, "build: free, but a client of another kind has 1 of 3 nodes")
}

func TestEmptyNodesCannotTellThatASlotIsFree(t *testing.T) {
	t.Parallel()
	runEnv(t, []string{"REDLOCK_NODES=" + ownServers(t, 1)[0]}, "status", "-q", "--free", "--slots", "2", "n").want(t, 69, "")
}
