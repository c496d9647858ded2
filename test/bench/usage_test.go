package main

import (
	"bytes"
	"encoding/json"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

// Scripts that compare versions use the flags, their defaults and the JSON, so none of them may change.

func TestTheFlagsStay(t *testing.T) {
	var help bytes.Buffer
	if code := run(t.Context(), []string{"-h"}, io.Discard, &help); code != 0 {
		t.Errorf("exit code %d", code)
	}
	want := []string{
		"batch int", "best-effort", "bursts FILE", "c int", "call kind", "calls FILE", "capacity FILE", "cpuprofile FILE",
		"d duration", "deadline times", "freeze int", "headline FILE", "hold duration", "items int", "json",
		"latency duration", "leases int", "long-holder", "n int", "nodes URLs",
		"only text", "overloads FILE", "peer lock", "policy string", "procs int", "rate float", "recipes FILE", "restarts FILE", "rounds int",
		"semaphores FILE", "services FILE", "sets FILE", "slots int", "store kind", "stores FILE", "table FILE", "taken int",
		"work duration", "workload string",
	}
	if got := submatches(`(?m)^  -(.*)`, help.Bytes()); !slices.Equal(got, want) {
		t.Errorf("the flags are %q, want %q", got, want)
	}
}

func TestTheDefaultsStay(t *testing.T) {
	a, err := parse(nil, io.Discard)
	if err == nil {
		err = a.config.Check()
	}
	want := load.Config{Peer: "redlock", Workload: "solo", Store: "redis", N: 5, C: 1, Procs: 1, Batch: 1, Duration: 4 * time.Second}
	if err != nil || !reflect.DeepEqual(a.config, want) {
		t.Errorf("a run without flags is %+v, %v; want %+v", a.config, err, want)
	}
}

func TestTheFieldsOfTheJSONStay(t *testing.T) {
	t.Parallel()
	always := []string{
		"peer", "workload", "nodes", "c", "procs", "hold_us", "cycles_per_s", "lock_p50_us", "lock_p99_us",
		"lock_max_us", "unlock_p50_us", "unlock_p99_us", "worker_min", "worker_max", "errors", "overlaps",
	}
	for args, want := range map[string][]string{
		"-peer naive -n 1":                                                  always,
		"-peer naive -n 1 -workload keep -leases 1":                         slices.Concat(always, []string{"leases", "cores", "memory_mb", "lost"}),
		"-peer naive -n 1 -workload arrivals -rate 1 -deadline 1ms -hold 0": slices.Concat(always, []string{"arrived_per_s", "capacity_per_s", "share", "served", "commands_per_request"}),
	} {
		line, _ := output(t, strings.Fields(args)...)
		if !json.Valid(line) || bytes.Count(line, []byte("\n")) != 1 {
			t.Errorf("%s: not one line of JSON: %q", args, line)
		}
		if got := submatches(`"([^"]*)":`, line); !slices.Equal(got, want) {
			t.Errorf("%s: the fields are %q, want %q", args, got, want)
		}
	}
}

// submatches returns the first group of each match.
func submatches(pattern string, text []byte) (list []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
		list = append(list, string(m[1]))
	}
	return list
}

func TestWhatCannotBeRunIsSaid(t *testing.T) {
	for args, says := range map[string]string{
		"-peer etcd -store redis":              "does not lock on redis",
		"-peer etcd -freeze 1":                 "are for redis",
		"-peer sql":                            "one server",
		"-peer sql -n 1 -workload hot":         "sql does not wait",
		"-peer advisory -store redis":          "does not lock on redis",
		"-store chubby":                        "there are redis, postgres",
		"-store etcd -nodes x:1":               "not those of etcd",
		"-table a -stores b":                   "only one of",
		"-table a -recipes b":                  "only one of",
		"-peer redislock":                      "on one node",
		"-peer rueidislock":                    "on one node",
		"-workload keep":                       "number of -leases",
		"-leases 5":                            "number of -leases",
		"-peer chubby":                         "there are advisory, etcd, naive, raw, redislock, redlock, redlock-prometheus, redsync, redsync-failfast, redsync-rueidis, rueidislock, sorted-set, sql, zookeeper",
		"-workload warm":                       "there are solo, hot, keep, first, arrivals, refusals, fan-out",
		"-workload first -c 2":                 "takes one lock",
		"-policy x -nodes x:1":                 "get a policy",
		"-peer raw -nodes redis+cluster://x:1": "a cluster is for",
		"-batch 2 -peer redsync":               "only redlock, redislock",
		"-peer raw -c 0":                       "at least 1",
		"-freeze 6":                            "cannot freeze 6 of 5",
		"-freeze 1 -nodes x:1":                 "servers of its own",
		"-latency 1s -nodes u:/":               "latency needs",
		"-work 1ms":                            "only hot",
		"-workload hot -work -1ms":             "is negative",
		"-d -1s":                               "not positive",
		"solo":                                 "unexpected argument",
		"-rounds 0":                            "0 rounds",

		"-rate 5":                                                    "only arrivals",
		"-workload arrivals -deadline 1s":                            "needs a -rate",
		"-workload arrivals -deadline 1s -rate NaN":                  "needs a -rate",
		"-workload arrivals -rate 5":                                 "positive -deadline",
		"-workload arrivals -rate 5 -deadline 1s,0s":                 "positive -deadline",
		"-workload arrivals -rate 5 -deadline 1s,":                   "invalid duration",
		"-workload arrivals -rate 5 -deadline 1s -c 2":               "leave -c out",
		"-workload arrivals -rate 5 -deadline 1s -slots 257":         "1 to 256 slots",
		"-workload arrivals -rate 5 -deadline 1s -slots 2 -peer raw": "only redlock",

		"-call lock":               "there are acquire, do, do-all, every, once, semaphore, shared, try-do, run",
		"-call do -workload hot":   "-call is for solo",
		"-call once -peer redsync": "only redlock has",
		"-call do -batch 2":        "with a -batch is do-all",

		"-deadline 1s":      "take -deadline",
		"-workload fan-out": "positive -deadline",
		"-workload refusals -rate 5 -deadline 1s":                   "number of -slots",
		"-workload hot -slots 2 -taken 2":                           "one of the -slots free",
		"-slots 2 -batch 2":                                         "leave -batch out",
		"-workload hot -batch 2":                                    "-batch is for solo",
		"-long-holder":                                              "needs -items",
		"-workload arrivals -rate 5 -deadline 1s -batch 3 -items 2": "size of the batch to 256",
	} {
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), strings.Fields(args), &stdout, &stderr); code != exitUsage {
			t.Errorf("%s: exit code %d", args, code)
		}
		if !strings.Contains(stderr.String(), says) || stdout.Len() > 0 {
			t.Errorf("%s: said %q and %q, want %q", args, stdout.String(), stderr.String(), says)
		}
	}
}
