package table

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/peers"
)

// taughtCall is a load.Config.Call, and its name on the page.
type taughtCall struct{ kind, name string }

// taughtCalls are the calls that the manual teaches. The first is the baseline of the others.
var taughtCalls = []taughtCall{
	{peers.CallAcquire, "`Acquire` and `Release`"},
	{peers.CallDo, "`Do`"},
	{peers.CallTryDo, "`TryDo`"},
	{peers.CallDoAll, "`DoAll` of two locks"},
	{peers.CallShared, "`Do` with a shared lock"},
	{peers.CallSemaphore, "`semaphore.New` and `Do`"},
	{peers.CallOnce, "a miss of `once.Get`"},
	{peers.CallEvery, "`every.DoSchedule`"},
	{load.CallRun, "`redlock run x -- true`"},
}

func callName(kind string) string {
	return taughtCalls[slices.IndexFunc(taughtCalls, func(c taughtCall) bool { return c.kind == kind })].name
}

// WriteCalls measures each of these calls on one Redis, and rewrites its parts of the page.
func WriteCalls(ctx context.Context, c Config) error {
	if err := checkPage(c.Path, callParts(machine{}, c, section{})); err != nil { // before the command is built
		return err
	}
	return withRedlock(ctx, func(command string) error {
		s := callSection(c.Duration, command)
		return c.write(ctx, []section{s}, func(m machine) []part { return callParts(m, c, s) })
	})
}

func callSection(d time.Duration, command string) section {
	s := section{title: "Calls"}
	for _, callers := range []int{1, 128} {
		var runs []load.Config
		for _, call := range taughtCalls {
			c := solo(callers)
			c.Peer, c.N, c.Call, c.Command = ours, 1, call.kind, command
			if call.kind == peers.CallDoAll {
				c.Batch = 2
			}
			if call.kind != load.CallRun || callers == 1 { // many commands would only measure the processors
				runs = append(runs, c)
			}
		}
		s.rows = append(s.rows, plain(d, callersText(callers), runs...))
	}
	return s
}

func callersText(n int) string {
	if n == 1 {
		return "1 caller"
	}
	return fmt.Sprintf("%d callers", n)
}

func callParts(m machine, c Config, s section) []part {
	name := column{"call", func(r row, run int) string { return callName(r.runs[run].Call) }}
	return []part{
		{name: "calls", text: callTable([]section{s}, name, "cost in plain locks")},
		{name: "calls machine", text: m.table(c.runs())},
	}
}
