package redisnode

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
)

// infoFields reads the fields of a reply to INFO.
func infoFields(text string) map[string]string {
	fields := make(map[string]string)
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimRight(line, "\r\n"), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}

// serverID returns the randomID in the result of codec.ReadRunID. A denial is remembered, because Redis 6 logs each one.
func (f *features) serverID(reply any, err error) string {
	if err != nil && rediserr.IsDenied(err.Error()) {
		f.infoDenied.Store(true)
	}
	return randomID(reply)
}

// randomID returns the run_id in the reply to codec.ReadRunID, or "" if it does not identify the process. A service
// that only imitates the field shows a constant such as 0.
func randomID(reply any) string {
	id, _ := reply.(string)
	if len(id) < runIDDigits || strings.Trim(id, id[:1]) == "" {
		return ""
	}
	return id
}

// runIDDigits is the length of the random run_id of Redis.
const runIDDigits = 40

// checkInfo refuses a server whose INFO lacks a field that the checks of a vote need.
func checkInfo(info map[string]string) error {
	lacks := func(field, unnoticed string) error {
		err := fmt.Errorf("the server's INFO lacks %s, so %s would go unnoticed", field, unnoticed)
		return &protocol.CallError{Sent: true, Lacks: field, Err: err}
	}
	memory := protocol.MemoryOf(info)
	switch {
	case info["run_id"] == "":
		return lacks("run_id", "a restart")
	case info["role"] == "":
		return lacks("role", "a replica")
	case info["master_replid"] == "":
		return lacks("master_replid", "a failover")
	case memory.MayEvict() && memory.Evicted == "":
		return lacks("evicted_keys", "eviction")
	}
	return nil
}

func processOf(info map[string]string) guard.Process {
	p := guard.Process{
		RunID: info["run_id"], ReplID: info["master_replid"], ReplID2: info["master_replid2"],
		Received:      cmp.Or(info["total_net_repl_input_bytes"], "0"),
		LacksReplInfo: info["master_replid2"] == "" || info["total_net_repl_input_bytes"] == "",
		Logs:          info["aof_enabled"] == "1",
		Rewrites:      info["aof_rewrite_in_progress"] != "0" || info["aof_rewrite_scheduled"] != "0",
		Rewrote:       info["aof_last_rewrite_time_sec"] != "-1",
		Version:       info["redis_version"], Role: info["role"], Mode: cmp.Or(info["redis_mode"], info["server_mode"]),
		Memory: protocol.MemoryOf(info),
	}
	if p.Role == "slave" {
		p.Master = info["master_host"] + ":" + info["master_port"]
	}
	return p
}

// startOf returns guard.Process.Started for a server whose clock shows now. Redis computes its uptime from whole
// seconds, so the start lies within the second that the difference names.
func startOf(info map[string]string, now int64) int64 {
	uptime, err := strconv.ParseInt(info["uptime_in_seconds"], 10, 64)
	if err != nil || uptime < 0 {
		return 0
	}
	return time.Unix(time.UnixMicro(now).Unix()-uptime+1, 0).UnixMicro()
}

// mayHaveFlushed reports whether the reply to INFO commandstats counts a command that empties a database, or has no
// counts at all. A call that was refused does not count.
func mayHaveFlushed(reply any) bool {
	text, _ := reply.(string)
	stats := infoFields(text)
	return !strings.Contains(text, "cmdstat_") || slices.ContainsFunc([]string{"flushall", "flushdb", "swapdb"}, func(command string) bool {
		counts := stats["cmdstat_"+command]
		return counts != "" && !strings.HasPrefix(counts, "calls=0,")
	})
}
