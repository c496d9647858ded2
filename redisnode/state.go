package redisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/redisnode/internal/rediserr"
	"example.com/redlock/redisnode/internal/resp"
)

var (
	stateScript = newScript("state")
	swapScript  = newScript("swap")
)

// guardStore is a guard.Store for one request. Its errors are *protocol.CallError.
type guardStore struct {
	ctx  context.Context
	node *Node
	keys protocol.Keyspace
	// bestEffort leaves out INFO.
	bestEffort bool
	// check goes with the first read.
	check *commandCheck
	// writeRefusal is protocol.HelloReply.WriteRefusal, by the last read.
	writeRefusal string
}

// readTries bounds the reads of a server whose life changes during each.
const readTries = 3

var (
	errReplIDChanged  = errors.New("redisnode: the server does not show a steady master_replid")
	errOneInfoSection = errors.New("redisnode: INFO takes only one section")
)

// Read takes one round trip on our own connection, and three over a user's Conn.
func (s *guardStore) Read() (guard.Node, error) {
	var master masterTerm
	if s.node.sentinels != nil && !s.bestEffort {
		var err error
		master, err = s.node.sentinels.confirm(s.ctx)
		if err != nil {
			return guard.Node{}, err
		}
	}
	info, reply, err := s.fetch()
	for try := 1; s.mayRetry(err) && try < readTries; try++ {
		info, reply, err = s.fetch()
	}
	n := guard.Node{Process: processOf(info)}
	n.Process.Term = master.term
	if err == nil {
		err = s.decode(reply, &n)
	}
	if err != nil {
		return guard.Node{}, s.explain(err, n.Process)
	}
	s.check = new(commandCheck)
	return n, nil
}

// mayRetry reports whether a read has failed for a reason that the next one avoids.
func (s *guardStore) mayRetry(err error) bool {
	refusal, refused := err.(resp.Error)
	moved := refused && s.node.slot != nil && strings.HasPrefix(string(refusal), "MOVED ")
	return err == errReplIDChanged || err == errOneInfoSection || err == errDropped || moved || isReadOnly(err)
}

// isReadOnly recognises a replica that runs no script at all, such as one of Kvrocks.
func isReadOnly(err error) bool {
	refusal, _ := err.(resp.Error)
	return strings.HasPrefix(string(refusal), "READONLY ")
}

// fetch returns the fields of INFO and the reply of state.lua. The server may restart or be
// promoted between any two commands. So INFO comes first and last: if both name the
// same life, all between them belongs to it. The script is sent whole, because a client that
// lives for one lock must not wait for SCRIPT LOAD.
func (s *guardStore) fetch() (info map[string]string, reply any, err error) {
	const first, script, last = 0, 1, 2
	args := s.encodeRead()
	if s.bestEffort {
		replies, errs := s.check.doWithProbes(s.ctx, s.node, args)
		if errs[0] != nil && rediserr.IsForbidden(errs[0]) {
			replies[0], errs[0] = s.node.runScript(s.ctx, stateScript, args)
		}
		return nil, replies[0], s.explainScriptError(errs[0])
	}
	oneSection := s.node.oneInfoSection.Load()
	opening := infoWithStats // it shows whether a trailer may ask for both
	if oneSection {
		opening = infoReplication
	}
	replies, errs := s.check.doWithProbes(s.ctx, s.node, slices.Clone(opening), args, []string{"INFO"})
	if errs[script] != nil && rediserr.IsForbidden(errs[script]) { // EVALSHA may be allowed
		replies[script], errs[script] = s.node.runScript(s.ctx, stateScript, args)
		replies[last], errs[last] = s.node.conn.Do(s.ctx, "INFO")
	}
	text, _ := replies[last].(string)
	info = infoFields(text)
	if errs[script] != nil {
		return info, nil, s.explainScriptError(errs[script])
	}
	text, _ = replies[first].(string)
	before := infoFields(text)
	incomplete := errs[first] != nil || before["evicted_keys"] == "" && info["evicted_keys"] != ""
	if !oneSection && incomplete && errs[last] == nil {
		s.node.oneInfoSection.Store(true)
		return info, nil, errOneInfoSection
	}
	if err := cmp.Or(errs[first], errs[last]); err != nil {
		return info, nil, explainInfoError(err)
	}
	if err := checkInfo(info); err != nil {
		// A missing command comes first, because best effort would not help then.
		return info, nil, cmp.Or(s.decode(replies[script], new(guard.Node)), err)
	}
	if info["master_replid"] != before["master_replid"] || info["role"] != before["role"] {
		return info, nil, errReplIDChanged
	}
	if !s.node.replIDs.record(info) {
		return info, nil, &protocol.CallError{Sent: true, Lacks: "master_replid", Err: errConstantReplID}
	}
	return info, replies[script], nil
}

// explainScriptError explains the error of state.lua, if the server runs plain commands but no script.
func (s *guardStore) explainScriptError(err error) error {
	if rediserr.IsPermanent(err) && !rediserr.IsDenied(err.Error()) && s.check.plainCommandsWork() {
		return unsupportedError("EVAL", err)
	}
	return err
}

// explainInfoError explains an error of INFO on a server that has run a script.
func explainInfoError(err error) error {
	failed := callError(err)
	_, refused := errors.AsType[resp.Error](err)
	onlyInfoRefused := refused && !rediserr.ConcernsServer(err)
	if failed.Denied || onlyInfoRefused {
		failed.Lacks = "INFO"
	}
	failed.Denied = failed.Denied && !failed.Unsupported
	if failed.Lacks != "" && !failed.Denied {
		failed.Err = fmt.Errorf("the server does not answer INFO (%w), so a restart would go unnoticed", err)
	}
	return failed
}

// checkInfo refuses a server whose INFO lacks a field that the checks of a vote need.
func checkInfo(info map[string]string) error {
	lacks := func(field, unnoticed string) error {
		err := fmt.Errorf("the server's INFO lacks %s, so %s would go unnoticed", field, unnoticed)
		return &protocol.CallError{Sent: true, Lacks: field, Err: err}
	}
	memory := memoryOf(info)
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

func memoryOf(info map[string]string) protocol.Memory {
	m := protocol.Memory{Limit: -1, Policy: info["maxmemory_policy"]}
	if limit, err := strconv.ParseUint(info["maxmemory"], 10, 63); err == nil {
		m.Limit = int64(limit)
	}
	if _, counted := protocol.ParseNumber(info["evicted_keys"]); counted {
		m.Evicted = info["evicted_keys"]
	}
	return m
}

// explain adds the server's mode to a failure.
func (s *guardStore) explain(err error, p guard.Process) *protocol.CallError {
	failed := callError(err)
	failed.Replica = isReadOnly(err) && s.node.placement() == protocol.AtAddress
	unexpectedCluster := p.Mode == "cluster" && s.node.slot == nil
	if p.Mode == "sentinel" || unexpectedCluster {
		failed.Mode = p.Mode
		failed.Denied = false
	}
	return s.node.explainMode(s.ctx, failed)
}

func processOf(info map[string]string) guard.Process {
	p := guard.Process{
		RunID: info["run_id"], ReplID: info["master_replid"], ReplID2: info["master_replid2"],
		Received: cmp.Or(info["total_net_repl_input_bytes"], "0"),
		Untold:   info["master_replid2"] == "" || info["total_net_repl_input_bytes"] == "",
		Logs:     info["aof_enabled"] == "1",
		Rewrites: info["aof_rewrite_in_progress"] != "0" || info["aof_rewrite_scheduled"] != "0",
		Rewrote:  info["aof_last_rewrite_time_sec"] != "-1",
		Version:  info["redis_version"], Role: info["role"], Mode: cmp.Or(info["redis_mode"], info["server_mode"]),
		Memory: memoryOf(info),
	}
	if p.Role == "slave" {
		p.Master = info["master_host"] + ":" + info["master_port"]
	}
	return p
}

// stateArgs begins the arguments of state.lua or swap.lua: two that are left free, and the keys.
func (s *guardStore) stateArgs(more ...string) []string {
	slots := new(guard.State).Strings(s.keys)
	args := []string{"", "", strconv.Itoa(len(slots) + 1 + len(more))}
	for _, slot := range slots {
		args = append(args, slot.Name)
	}
	return append(append(args, s.keys.Quarantine()), more...)
}

func (s *guardStore) encodeRead() []string {
	args := append(s.stateArgs(s.keys.Counters(), s.keys.CountersV1()), formatUint(guard.MaxCounter))
	args[0], args[1] = stateScript.command(evalBySource)
	for _, slot := range new(guard.Quarantine).Fields() {
		args = append(args, slot.Name)
	}
	for _, probe := range s.check.inScript {
		args = append(append(args, strconv.Itoa(len(probe.words))), probe.words...)
	}
	return args
}

// decode reads the reply of state.lua into n.
func (s *guardStore) decode(reply any, n *guard.Node) error {
	probes := len(s.check.inScript)
	if texts, err := resp.StringsN(reply, probes+1); err == nil {
		return cmp.Or(s.check.result(s.ctx, texts[:probes]), errors.New(texts[probes]))
	}
	slots := append(n.Strings(s.keys), n.Quarantine.Fields()...)
	texts, err := resp.StringsN(reply, len(slots)+5+probes)
	if err != nil {
		return err
	}
	for i, slot := range slots {
		*slot.Text = texts[i]
	}
	texts = texts[len(slots):]
	clock := texts[0]
	counter := texts[1]
	counterV1 := texts[2]
	byClockV1 := texts[3]
	mayMerge := texts[4]
	probeErrors := texts[5:]
	s.node.mayMerge.Store(mayMerge != "")
	n.Spoiled = counter == ""
	n.CountersV1.Exists = counterV1 != ""
	n.CountersV1.ByClock = byClockV1 != ""
	var errs [3]error
	n.Time, errs[0] = parseInt(clock)
	n.Counter, errs[1] = parseToken(cmp.Or(counter, "0"))
	n.CountersV1.Highest, errs[2] = parseToken(cmp.Or(counterV1, "0"))
	if s.bestEffort {
		n.Process.Role = roleOf(probeErrors)
		s.writeRefusal = writeRefusalOf(probeErrors)
	}
	return cmp.Or(cmp.Or(errs[:]...), s.check.result(s.ctx, probeErrors))
}

func (s *guardStore) Swap(old, next guard.State) (bool, error) {
	var useless []string
	if next.CountersV1 != old.CountersV1 {
		useless = []string{s.keys.CountersV1(), s.keys.WaitingV1()}
	}
	args := s.stateArgs(useless...)
	for _, slot := range append(old.Strings(s.keys), next.Strings(s.keys)...) {
		args = append(args, *slot.Text)
	}
	if next.Quarantine != old.Quarantine {
		for _, slot := range next.Quarantine.Fields() {
			args = append(args, slot.Name, *slot.Text)
		}
	}
	return runQuery(s.ctx, s.node, swapScript, args, func(reply any) (bool, error) {
		if reply != int64(0) && reply != int64(1) {
			return false, resp.ErrMalformed
		}
		return reply == int64(1), nil
	})
}
