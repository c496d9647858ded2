package redisnode

import (
	"context"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
)

// runScript runs a script in the first mode that the server accepts.
func (n *Node) runScript(ctx context.Context, eval codec.Eval) (reply any, err error) {
	mode := n.firstEvalMode()
	for {
		var loadErr error
		args := eval.Command(mode)
		if mode == codec.EvalAfterLoad {
			// EVAL loads the script too, and twemproxy would close the connection at SCRIPT LOAD.
			if reply, err = n.conn.Do(ctx, eval.Command(codec.EvalBySource)...); err == nil || !rediserr.IsCommandUnavailable(err) {
				return reply, err
			}
			replies, errs := n.conn.doAll(ctx, "", eval.Load(), args)
			loadErr, reply, err = errs[0], replies[1], errs[1]
		} else {
			reply, err = n.conn.Do(ctx, args...)
		}
		if err == nil {
			n.noteEvalMode(mode)
		}
		next, again := mode.Next(loadErr, err)
		if !again {
			return reply, err
		}
		mode = next
	}
}

// runQuery runs a script and reads its reply. An error is a *protocol.CallError.
func runQuery[T any](ctx context.Context, n *Node, q codec.Query[T]) (T, error) {
	var none T
	reply, err := n.runScript(ctx, q.Eval)
	if err != nil {
		return none, n.explainMode(ctx, callError(err))
	}
	r, err := q.Decode(reply)
	if err != nil {
		return none, &protocol.CallError{Sent: true, Err: err}
	}
	return r, nil
}
