package redisgate

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"example.com/redlock/fence"
)

var (
	//go:embed scripts/common.lua
	common string
	//go:embed scripts/session.lua
	sessionPart string
	//go:embed scripts/run.lua
	runPart string
	//go:embed scripts/open.lua
	openPart string
	//go:embed scripts/register.lua
	registerPart string
	//go:embed scripts/read.lua
	readPart string
	//go:embed scripts/write.lua
	writePart string

	openScript     = common + sessionPart + openPart
	registerScript = common + sessionPart + registerPart
	readScript     = common + runPart + readPart
	writeScript    = common + runPart + writePart
)

// eval runs a script, whose keys follow the gate's key and whose arguments follow the claim. what names the operation in errors.
func (a access) eval(ctx context.Context, what, script string, keys []string, args ...string) (any, error) {
	head := []string{"EVAL", script, strconv.Itoa(1 + len(keys)), a.key()}
	reply, err := a.gate.conn.Do(ctx, slices.Concat(head, keys, []string{a.mode(), a.claim.Token.String()}, args)...)
	if err == nil {
		reply, err = a.parseReply(reply)
	}
	if _, isStale := errors.AsType[*fence.StaleError](err); err != nil && !isStale {
		return nil, fmt.Errorf("redisgate: %s: %w", what, err)
	}
	return reply, err
}

// parseReply reads the reply of any script.
func (a access) parseReply(reply any) (any, error) {
	switch parts, _ := reply.([]any); {
	case len(parts) == 2 && parts[0] == "ok":
		return parts[1], nil
	case len(parts) == 2 && parts[0] == "integer":
		digits, _ := parts[1].(string)
		if n, err := strconv.ParseInt(digits, 10, 64); err == nil {
			return n, nil
		}
	case len(parts) == 1 && parts[0] == "rounded":
		return nil, fmt.Errorf("%w: it contains an integer of 2^53 or more, which Lua would round", ErrReplyLost)
	case len(parts) == 1 && parts[0] == "dropped":
		return nil, fmt.Errorf("%w: the request was repeated, and Redis keeps no reply above 64 KiB", ErrReplyLost)
	case len(parts) == 1 && parts[0] == "forgotten":
		return nil, errors.New("the write may or may not have run, because Redis no longer has its receipt")
	case len(parts) == 3:
		// Repeat the check locally to get an error that names the newer token.
		err := fence.Gate{Exclusive: token(parts[1]), Shared: token(parts[2])}.Check(a.claim)
		if stale, ok := errors.AsType[*fence.StaleError](err); ok && parts[0] == "stale" {
			stale.Resource = a.gate.tag
			return nil, stale
		}
		if errors.Is(err, fence.ErrNotOpen) && parts[0] == "closed" {
			return nil, err
		}
	}
	return nil, fmt.Errorf("unexpected reply from the script: %v", reply)
}

// token returns 0 if v is missing or invalid, which means that the gate has no token of that kind.
func token(v any) fence.Token {
	s, _ := v.(string)
	t, _ := fence.ParseToken(s) // 0 with an error
	return t
}
