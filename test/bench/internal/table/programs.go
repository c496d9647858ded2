package table

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/stores"
)

// programCalls is how often each program is called.
const programCalls = 200

// timedProgram is a line in the table of the programs that run a command under a lock.
type timedProgram struct {
	load.Program
	call    string
	servers string
	took    timings
}

func programs() []timedProgram {
	const run = "redlock run x -- true"
	return []timedProgram{
		{call: run, servers: "one Redis", Program: load.Program{Name: load.Redlock, Store: stores.Redis, Servers: 1}},
		{call: run, servers: "five Redis", Program: load.Program{Name: load.Redlock, Store: stores.Redis, Servers: 5}},
		{call: run, servers: "etcd, one member", Program: load.Program{Name: load.Redlock, Store: stores.Etcd, Servers: 1}},
		{call: "etcdctl lock x true", servers: "etcd, one member", Program: load.Program{Name: load.Etcdctl, Store: stores.Etcd, Servers: 1}},
		{call: "flock x true", servers: "none: a local file", Program: load.Program{Name: load.Flock}},
	}
}

// WritePrograms times the command beside other programs, and rewrites its parts of the page at path.
func WritePrograms(ctx context.Context, path string) error {
	if err := checkPage(path, programParts(machine{}, nil)); err != nil { // before anything is measured
		return err
	}
	m, err := thisMachine(ctx)
	if err != nil {
		return err
	}
	timed, err := runPrograms(ctx)
	if err != nil {
		return err
	}
	m.loadAfter = loadAverage()
	return rewritePage(path, programParts(m, timed))
}

// withRedlock builds the command, and removes its file after use has returned.
func withRedlock(ctx context.Context, use func(built string) error) (err error) {
	dir, err := os.MkdirTemp("", "redlock-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	built, err := load.BuildRedlock(ctx, dir)
	if err != nil {
		return err
	}
	return use(built)
}

// runPrograms times the command and the other programs.
func runPrograms(ctx context.Context) ([]timedProgram, error) {
	list := programs()
	return list, withRedlock(ctx, func(built string) (err error) {
		for i, p := range list {
			path := p.Name
			if p.Name == load.Redlock {
				path = built
			}
			if list[i].took, err = p.Time(ctx, path, programCalls); err != nil {
				return err
			}
		}
		return nil
	})
}

// programParts returns the parts of the page that WritePrograms owns.
func programParts(m machine, list []timedProgram) []part {
	var b strings.Builder
	b.WriteString("| command | servers | calls | p50 | p99 | max |\n|---|---|---:|---:|---:|---:|\n")
	for _, p := range list {
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", p.call, p.servers, p.took.cells())
	}
	return []part{
		{name: "programs", text: b.String()},
		{name: "recipes machine", text: m.table(fmt.Sprintf("%d calls of each program", programCalls))},
	}
}
