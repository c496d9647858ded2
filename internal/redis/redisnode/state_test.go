package redisnode

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// replIDServer answers each INFO with the next of its replIDs.
type replIDServer struct {
	answeringServer
	replIDs string // one letter each
}

func (c *replIDServer) do(args []string) (any, error) {
	if args[0] != "INFO" {
		return c.answeringServer.do(args)
	}
	replID := c.replIDs[:1]
	c.replIDs = c.replIDs[1:]
	return processInfo + "role:master\r\nmaster_replid:" + replID + "\r\n", nil
}

// processInfo is the part of INFO that a usable server shows besides its replication section.
const processInfo = "run_id:r\r\nmaxmemory:0\r\n"

const guardOfA = "a:0|c"

func stateOfA() []any {
	return []any{guardOfA, "", "", "", "", "", "", "", "", "", "", "", "", "", "", "", "", "", "1", "70", "", ""}
}

func askTokens(t *testing.T, replIDs string, state any) (protocol.TokensReply, error) {
	c := &replIDServer{answeringServer{replies: map[string]any{"EVAL": state}}, replIDs}
	return nodeOn(t, c).Tokens(t.Context(), protocol.Tokens{Guard: guardOfA})
}

// A server may be promoted between two commands. Data count only for the incarnation that they were read from.
func TestRestartDuringARead(t *testing.T) {
	for replIDs, votes := range map[string]bool{"aa": true, "abbb": false} {
		if r, err := askTokens(t, replIDs, stateOfA()); err != nil || r.Voting != votes || r.Highest != 70 {
			t.Errorf("replIDs %s: %+v, %v", replIDs, r, err)
		}
	}
	if _, err := askTokens(t, "ababab", stateOfA()); !errors.Is(err, errReplIDChanged) {
		t.Errorf("two servers in turn: got %v, want errReplIDChanged", err)
	}
}

func TestMalformedState(t *testing.T) {
	states := []any{nil, "OK", stateOfA()[1:]}
	for i, odd := range map[int]any{0: int64(1), 18: "x", 19: "-1", 20: "9007199254740992"} {
		states = append(states, slices.Replace(stateOfA(), i, i+1, odd))
	}
	for _, state := range states {
		if r, err := askTokens(t, "aa", state); !errors.Is(err, resp.ErrMalformed) {
			t.Errorf("with the state %v, Tokens returned %+v, %v, want ErrMalformed", state, r, err)
		}
	}
}

// A new replication id in the same process is harmless only if the server shows that it was no replica.
func TestAPromotionIsAssumedWhereInfoCannotRuleItOut(t *testing.T) {
	const neverPromoted, nothingReceived = "master_replid2:0000\r\n", "total_net_repl_input_bytes:0\r\n"
	for told, votes := range map[string]bool{neverPromoted + nothingReceived: true, neverPromoted: false, nothingReceived: false} {
		state := slices.Replace(stateOfA(), 4, 5, "r a 0 0")
		c := &answeringServer{replies: map[string]any{"EVAL": state, "INFO": processInfo + masterInfo + told}}
		if r, err := nodeOn(t, c).Tokens(t.Context(), protocol.Tokens{Guard: "life:0|c"}); err != nil || r.Voting != votes {
			t.Errorf("with %q in INFO, Tokens returned %+v, %v, want Voting %v", told, r, err, votes)
		}
	}
}

func TestAConstantRunIDIdentifiesNoServer(t *testing.T) {
	const random = "9b3f6c1e07d24a58b0c9e1f2a3b4c5d6e7f80912"
	for id, want := range map[string]string{random: random, "0": "", "": "", strings.Repeat("0", 40): "", "unknown": ""} {
		if got := new(features).serverID(id, nil); got != want {
			t.Errorf("the run_id %q gives the id %q, want %q", id, got, want)
		}
	}
}
