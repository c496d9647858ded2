package redisnode

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"example.com/redlock/internal/redis/protocol"
)

// answeringServer answers commands, by their first word.
type answeringServer struct {
	mu      sync.Mutex
	sent    [][]string
	replies map[string]any // an error value is returned as an error
}

func (c *answeringServer) do(args []string) (any, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent = append(c.sent, args)
	if err, ok := c.replies[args[0]].(error); ok {
		return nil, err
	}
	if args[0] == "SUBSCRIBE" {
		return []any{"subscribe", args[1], int64(1)}, nil
	}
	return c.replies[args[0]], nil
}

func TestExamine(t *testing.T) {
	denied := errors.New("NOPERM this user has no permissions to run the command")
	onKeys := errors.New("NOPERM No permissions to access a key")
	onChannels := errors.New("NOPERM this user has no permissions to access one of the channels used as arguments")
	unknown := errors.New("ERR unknown command 'EVALSHA'")
	for _, plain := range []bool{false, true} {
		c := &answeringServer{replies: map[string]any{
			"INFO": "# Server\r\nredis_version:7.0.15\r\nodd:a:b\r\n\r\n", "EVALSHA": unknown, "PTTL": denied, "GETRANGE": denied, "SUBSCRIBE": onChannels,
			"ZSCORE": onKeys, "ZCARD": errors.New("WRONGTYPE Operation"), "HMGET": errors.New("WRONGTYPE Operation"), "SET": errors.New("MISCONF Redis is configured"),
			"CONFIG": []any{"save", "", "appendfsync", "everysec"},
		}}
		got, err := nodeOn(t, c).Examine(t.Context(), protocol.Exam{Keys: protocol.Keyspace{Namespace: "n", Plain: plain}})
		if err != nil {
			t.Fatal(err)
		}
		want := protocol.ExamReply{
			Address: got.Address, User: "default",
			Denied: []protocol.Denial{
				{Command: "EVALSHA", Err: unknown.Error()}, {Command: "GETRANGE", Err: denied.Error()}, {Command: "PTTL", Err: denied.Error()},
				{Command: "ZSCORE", OnKeys: true, Err: onKeys.Error()},
			},
			WrongType: []string{"n:quarantine", "n:counters", "n:tokens"},
			NoWrites:  "MISCONF Redis is configured",
			Info:      map[string]string{"redis_version": "7.0.15", "odd": "a:b"},
			Config:    map[string]string{"save": "", "appendfsync": "everysec"},
		}
		want.Denied = append(want.Denied, protocol.Denial{Command: "SUBSCRIBE", OnKeys: true, Err: onChannels.Error()})
		if !reflect.DeepEqual(got, want) {
			t.Errorf("plain %v:\ngot  %+v\nwant %+v", plain, got, want)
		}
		// Probes must be harmless even if they go wrong, so they write only to the unused key and publish only
		// to the unused channel.
		for _, args := range c.sent {
			if strings.Contains("SET DEL PEXPIRE HSET HDEL ZADD ZREM", args[0]) && args[1] != "n:nothing" ||
				strings.Contains("PUBLISH SUBSCRIBE", args[0]) && args[1] != "n:wake:" {
				t.Errorf("a probe sent %q, want it to use only the key n:nothing and the channel n:wake:", args)
			}
		}
	}
}

// A hello and an exam must both try SUBSCRIBE and every command that the scripts run.
func TestEveryCommandIsProbed(t *testing.T) {
	runs := map[string]bool{"SUBSCRIBE": true}
	files, _ := filepath.Glob("internal/codec/scripts/*.lua")
	for _, file := range files {
		text, _ := os.ReadFile(file)
		for _, m := range regexp.MustCompile(`(?:call|tryCall|typedCall)(?:\(|, )'([A-Z]+)'`).FindAllStringSubmatch(string(text), -1) {
			runs[m[1]] = true
		}
	}
	delete(runs, "HGETALL") // for nodes of protocol 1
	delete(runs, "MGET")    // used only if permitted
	asked := []string{"SUBSCRIBE", hsetProbe(protocol.Keyspace{}).command()}
	for _, probe := range lockProbes(protocol.Keyspace{}) {
		asked = append(asked, probe.command())
	}
	want := slices.Sorted(maps.Keys(runs))
	if slices.Sort(asked); !slices.Equal(asked, want) {
		t.Errorf("a hello asks for %q, the scripts run %q", asked, want)
	}
	c := &answeringServer{}
	if _, err := nodeOn(t, c).Examine(t.Context(), protocol.Exam{}); err != nil {
		t.Fatal(err)
	}
	for command := range runs {
		if !slices.ContainsFunc(c.sent, func(args []string) bool { return args[0] == command }) {
			t.Errorf("an exam does not try %s", command)
		}
	}
}

func TestExamineStopsAtARefusedLogin(t *testing.T) {
	c := &answeringServer{replies: map[string]any{"INFO": errors.New("NOAUTH Authentication required.")}}
	_, err := nodeOn(t, c).Examine(t.Context(), protocol.Exam{})
	var call *protocol.CallError
	if !errors.As(err, &call) || !call.Denied || len(c.sent) != 1 {
		t.Errorf("%v after %q", err, c.sent)
	}
}

func TestExamineSettingsOnly(t *testing.T) {
	c := &answeringServer{replies: map[string]any{"INFO": "aof_enabled:1", "CONFIG": []any{"appendfsync", "always"}}}
	r, err := nodeOn(t, c).Examine(t.Context(), protocol.Exam{SettingsOnly: true})
	if err != nil || len(c.sent) != 2 || r.Info["aof_enabled"] != "1" || r.Config["appendfsync"] != "always" {
		t.Errorf("%d commands: %+v, %v", len(c.sent), r, err)
	}
}
