package redisnode

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
	"example.com/redlock/internal/shared/lists"
)

// anySHA is the name of a script that no server has.
const anySHA = "0000000000000000000000000000000000000000"

// examProbes are all commands that are used, with arguments that change nothing.
func examProbes(k protocol.Keyspace) [][]string {
	probes := [][]string{{"EVAL", "return 1", "1", k.Guard()}, {"EVALSHA", anySHA, "1", k.Guard()}, codec.ReadState(k, nil).Load()}
	probes = append(probes, wordsOf(lockProbes(k))...)
	return append(probes, hsetProbe(k).words, []string{"SCAN", "0", "MATCH", k.Glob("*"), "COUNT", "1"})
}

// Examine collects the information about the server that Doctor needs. Any error is a
// *protocol.CallError. A denied command does not count as an error.
func (n *Node) Examine(ctx context.Context, e protocol.Exam) (protocol.ExamReply, error) {
	var r protocol.ExamReply
	e.Keys = n.keyspace(e.Keys)
	if n.sentinels != nil {
		r.Sentinels = n.sentinels.examine(ctx)
	}
	if !e.SettingsOnly {
		alsoReplica, err := n.checkOneServer(ctx)
		r.AlsoReplica = alsoReplica
		r.Several = errors.Is(err, errSeveralServers)
		if err != nil && !r.Several {
			r.Unsurveyed = err.Error()
		}
	}
	first := "INFO"
	if e.BestEffort {
		first = "TIME" // this also shows whether the server accepts the login
	}
	info, err := n.conn.doAt(ctx, e.Keys.Guard(), first)
	r.Proxied = n.proxy() != noProxy
	switch denial, denied := denialOf(first, err); {
	case denied && e.BestEffort: // the probe of TIME reports it
	case denied:
		r.Denied = append(r.Denied, denial)
	case err != nil:
		return r, callError(err)
	default:
		text, _ := info.(string)
		r.Info = infoFields(text)
	}
	if e.BestEffort && !r.Proxied {
		r.Info = n.evictionInfo(ctx, e.Keys)
	}
	if !e.SettingsOnly {
		n.probe(ctx, e.Keys, &r)
	}
	r.Config, err = n.settings(ctx, e.Keys)
	r.ConfigDenied = err != nil && rediserr.LacksPermission(err.Error())
	r.ClusterTimeout = clusterTimeoutOf(r.Config)
	if n.slot != nil && !e.SettingsOnly {
		r.KnowsNodeIDs = n.slot.identity.masterView(n.slot.number).nodeIDs != nil
		r.ReplicaTimeouts = n.slot.replicaTimeouts(ctx, r.Info)
	}
	r.Address = n.conn.address()
	r.User = n.conn.user()
	r.Unverified = n.conn.unverified()
	if ctx.Err() != nil {
		return r, callError(ctx.Err())
	}
	return r, nil
}

// evictionInfo returns the sections of INFO about eviction, which best effort can do without. It first asks for the
// server's id, because that finds a missing permission without an entry in the ACL log.
func (n *Node) evictionInfo(ctx context.Context, k protocol.Keyspace) map[string]string {
	if n.infoDenied.Load() || n.serverID(n.conn.doAt(ctx, k.Guard(), codec.ReadRunID(k.Guard())...)) == "" {
		return nil
	}
	// Before Redis 7, INFO takes one section at a time. An error leaves no fields.
	replies, _ := n.conn.doAll(ctx, k.Guard(), []string{"INFO", "memory"}, []string{"INFO", "stats"})
	memory, _ := replies[0].(string)
	stats, _ := replies[1].(string)
	return infoFields(memory + "\r\n" + stats)
}

// settings returns the server settings that the checks need, or nil and the server's refusal.
func (n *Node) settings(ctx context.Context, k protocol.Keyspace) (map[string]string, error) {
	names := []string{"appendfsync", "no-appendfsync-on-rewrite", "save", clusterTimeoutSetting}
	reply, err := n.conn.doAt(ctx, k.Guard(), append([]string{"CONFIG", "GET"}, names...)...)
	if err == nil || rediserr.IsCommandUnavailable(err) {
		return resp.Pairs(reply), err
	}
	// Before Redis 7, CONFIG GET takes one name at a time.
	commands := lists.Map(names, func(name string) []string { return []string{"CONFIG", "GET", name} })
	replies, errs := n.conn.doAll(ctx, k.Guard(), commands...)
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	all := make(map[string]string)
	for _, reply := range replies {
		maps.Copy(all, resp.Pairs(reply))
	}
	return all, nil
}

// probe adds to r which commands are refused, and which keys have the wrong type.
func (n *Node) probe(ctx context.Context, k protocol.Keyspace, r *protocol.ExamReply) {
	probes := examProbes(k)
	_, errs := n.conn.doAll(ctx, k.Guard(), probes...)
	for i, probe := range probes {
		command := probe[0]
		if command == "SCRIPT" {
			command += " " + probe[1]
		}
		if denial, denied := denialOf(command, errs[i]); denied {
			r.Denied = append(r.Denied, denial)
		} else if command == "SET" && errs[i] != nil && rediserr.IsBusy(errs[i].Error()) {
			r.NoWrites = errs[i].Error()
		}
	}
	if err := n.tryListening(ctx, k); n.noteSubscribeError(err) && !r.Proxied {
		r.Denied = append(r.Denied, newDenial("SUBSCRIBE", err))
	}
	own := [][]string{
		{"GET", k.Guard()}, {"HMGET", k.Quarantine(), ""}, {"ZCARD", k.Counters()}, {"HMGET", k.CountersV1(), ""},
	}
	_, errs = n.conn.doAll(ctx, k.Guard(), own...)
	for i, err := range errs {
		if err != nil && strings.Contains(err.Error(), "WRONGTYPE") {
			r.WrongType = append(r.WrongType, own[i][1])
		}
	}
}

// denialOf reports whether err means that a command is forbidden. A refused login and a refusal by the
// sentinels do not count, because each has its own remedy.
func denialOf(command string, err error) (protocol.Denial, bool) {
	_, hasRemedy := errors.AsType[*remedyError](err)
	if err == nil || hasRemedy || !rediserr.IsCommandUnavailable(err) {
		return protocol.Denial{}, false
	}
	return newDenial(command, err), true
}

func newDenial(command string, err error) protocol.Denial {
	return protocol.Denial{Command: command, OnKeys: strings.Contains(err.Error(), "to access"), Err: err.Error()}
}
