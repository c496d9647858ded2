package redisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
	"example.com/redlock/internal/shared/wait"
)

// guardStore is a guard.Store for one request. Its errors are *protocol.CallError.
type guardStore struct {
	ctx  context.Context
	node *Node
	keys protocol.Keyspace
	// bestEffort needs nothing from INFO.
	bestEffort bool
	// check goes with the first read.
	check *commandCheck
	// probedRole and writeRefusal are what the probes of check have found. A read after a lost swap has no probes, and
	// keeps both. writeRefusal is protocol.HelloReply.WriteRefusal.
	probedRole, writeRefusal string
	// serverIDDenied is protocol.HelloReply.ServerIDDenied.
	serverIDDenied bool
	// flushed is guard.Process.Flushed.
	flushed bool
}

// readTries bounds the reads of a server whose replication ID changes during every read.
const readTries = 3

var (
	errReplIDChanged  = errors.New("the server does not show a steady master_replid")
	errOneInfoSection = errors.New("INFO takes only one section")
)

// Read normally takes one round trip.
func (s *guardStore) Read() (guard.Node, error) {
	var master masterTerm
	if s.node.sentinels != nil && !s.bestEffort {
		var err error
		master, err = s.node.sentinels.confirm(s.ctx)
		if err != nil {
			return guard.Node{}, callError(err)
		}
	}
	q := codec.ReadState(s.keys, wordsOf(s.check.inScript))
	info, reply, err := s.fetch(q)
	for try := 1; s.mayRetry(err) && try < readTries; try++ {
		info, reply, err = s.fetch(q)
	}
	process := processOf(info)
	process.Term = master.term
	if slot := s.node.slot; slot != nil {
		if view := slot.identity.masterView(slot.number); view.runID == process.RunID {
			process.MemberID = view.locations[slot.number].masterID
		}
	}
	var n guard.Node
	if err == nil {
		n, err = s.decode(q, reply, process)
	} else if callError(err).Lacks != "" { // a missing command comes first, because best effort may not help then
		_, commandErr := s.decode(q, reply, process)
		err = cmp.Or(commandErr, err)
	}
	if err != nil {
		return guard.Node{}, s.explain(err, process)
	}
	s.check = new(commandCheck)
	n.Process.Started, n.Process.Flushed = startOf(info, n.Time), s.flushed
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

// fetch returns the fields of INFO and the reply of state.lua. The server may restart or be promoted
// between any two commands, so INFO is sent before and after the script. If both replies show the same
// replication ID, the script ran on that incarnation too. The script is sent with EVAL, so that a
// short-lived client does not wait for SCRIPT LOAD.
func (s *guardStore) fetch(q codec.Query[codec.State]) (info map[string]string, reply any, err error) {
	const first, script, last = 0, 1, 2
	if s.bestEffort {
		return s.fetchBestEffort(q)
	}
	oneSection := s.node.oneInfoSection.Load()
	opening := codec.InfoReplication(!oneSection) // this shows whether a trailer may ask for both sections at once
	replies, errs := s.check.doWithProbes(s.ctx, s.node, s.keys, opening, q.Command(codec.EvalBySource), []string{"INFO"})
	if errs[script] != nil && rediserr.IsCommandUnavailable(errs[script]) { // EVALSHA may be allowed
		replies[script], errs[script] = s.node.runScript(s.ctx, q.Eval)
		replies[last], errs[last] = s.node.conn.doAt(s.ctx, s.keys.Guard(), "INFO")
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
		return info, replies[script], explainInfoError(err)
	}
	if err := checkInfo(info); err != nil {
		return info, replies[script], err
	}
	if info["master_replid"] != before["master_replid"] || info["role"] != before["role"] {
		return info, nil, errReplIDChanged
	}
	if !s.node.replIDs.record(info) {
		return info, replies[script], &protocol.CallError{Sent: true, Lacks: "master_replid", Err: errConstantReplID}
	}
	return info, replies[script], nil
}

// fetchBestEffort is fetch for best effort. Of the fields of INFO it returns at most run_id.
func (s *guardStore) fetchBestEffort(q codec.Query[codec.State]) (info map[string]string, reply any, err error) {
	const script, id = 0, 1
	commands := [][]string{q.Command(codec.EvalBySource)}
	if !s.node.infoDenied.Load() {
		commands = append(commands, codec.ReadRunID(s.keys.Guard()))
	}
	replies, errs := s.check.doWithProbes(s.ctx, s.node, s.keys, commands...)
	mayEval := errs[script] == nil // otherwise the permission for INFO would not be enough
	if errs[script] != nil && rediserr.IsCommandUnavailable(errs[script]) {
		replies[script], errs[script] = s.node.runScript(s.ctx, q.Eval)
	}
	if errs[script] == nil && len(replies) > id {
		info = map[string]string{"run_id": s.node.serverID(replies[id], errs[id])}
	}
	s.serverIDDenied = mayEval && (s.node.infoDenied.Load() || len(replies) > id && replies[id] == codec.RunIDDenied)
	return info, replies[script], s.explainScriptError(errs[script])
}

// explainScriptError explains the error of state.lua, if the server runs plain commands but no script.
func (s *guardStore) explainScriptError(err error) error {
	if rediserr.IsPermanent(err) && !rediserr.IsDenied(err.Error()) && s.check.plainCommandsWork() && !s.node.probed.Load() {
		return unsupportedError("EVAL", err)
	}
	return err
}

// explainInfoError explains an error of INFO on a server that has run a script.
func explainInfoError(err error) error {
	failed := callError(err)
	_, refused := errors.AsType[resp.Error](err)
	onlyInfoRefused := refused && !errors.Is(err, ErrNotSent) && !rediserr.ConcernsServer(err)
	if failed.Denied || onlyInfoRefused {
		failed.Lacks = "INFO"
	}
	failed.Denied = failed.Denied && !failed.Unsupported
	if failed.Lacks != "" && !failed.Denied {
		failed.Err = fmt.Errorf("the server does not answer INFO (%w), so a restart would go unnoticed", err)
	}
	return failed
}

// explain adds the server's mode to a failure.
func (s *guardStore) explain(err error, p guard.Process) *protocol.CallError {
	failed := callError(err)
	failed.Replica = isReadOnly(err) && s.node.placement() == protocol.AtAddress || errors.Is(err, errAlsoReplica)
	unexpectedCluster := p.Mode == "cluster" && s.node.slot == nil
	if p.Mode == "sentinel" || unexpectedCluster {
		failed.Mode = p.Mode
		failed.Denied = false
	}
	return s.node.explainMode(s.ctx, failed)
}

// decode reads the reply of state.lua, and completes the check of the commands.
func (s *guardStore) decode(q codec.Query[codec.State], reply any, p guard.Process) (guard.Node, error) {
	state, err := q.Decode(reply)
	if err != nil {
		return guard.Node{}, err
	}
	if state.ReadErr != nil { // prefer a probe's error, which names the command
		return guard.Node{}, cmp.Or(s.check.result(s.ctx, state.ProbeErrors), state.ReadErr)
	}
	s.node.mayMerge.Store(state.MayMerge)
	if len(s.check.inScript) > 0 {
		s.node.scripted.Store(!s.check.framesWork(state))
		s.probedRole = roleOf(state.ProbeErrors)
		if s.bestEffort || s.check.checksWrites || s.node.oneInfoSection.Load() { // see needsPlainWrite
			s.writeRefusal = s.check.writeRefusal(state.ProbeErrors)
		}
	}
	if s.bestEffort {
		p.Role = s.probedRole
	}
	state.Node.Process = p
	return state.Node, s.check.result(s.ctx, state.ProbeErrors)
}

func (s *guardStore) Swap(old, next guard.State) (bool, error) {
	return runQuery(s.ctx, s.node, codec.SwapState(s.keys, old, next))
}

// The longest back-off after a lost swap doubles from firstSwapBackoff to maxSwapBackoff.
const (
	firstSwapBackoff = 20 * time.Millisecond
	maxSwapBackoff   = 320 * time.Millisecond
)

// BackOff sleeps for a random time, so that the clients that have lost together do not retry together. If the
// request's context ends meanwhile, the next Read reports that.
func (s *guardStore) BackOff(lost int) {
	wait.Sleep(s.ctx, wait.Jitter(wait.Backoff(lost-1, firstSwapBackoff, maxSwapBackoff)))
}
