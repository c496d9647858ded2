package redisnode

import (
	"context"
	"slices"
	"strings"

	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// Do sends one command, and returns its reply: nil, an int64, a string, or a []any of these.
func (c *reconn) Do(ctx context.Context, command ...string) (any, error) {
	return c.doAt(ctx, "", command...)
}

// doAt is doAll for one command.
func (c *reconn) doAt(ctx context.Context, guard string, command ...string) (any, error) {
	replies, errs := c.doAll(ctx, guard, command)
	return replies[0], errs[0]
}

// doAll sends at least one command in one write, and returns the reply and the error of each. Behind a proxy the
// commands reach the server that has the key guard.
func (c *reconn) doAll(ctx context.Context, guard string, commands ...[]string) ([]any, []error) {
	b := &commandBatch{commands: commands, guard: guard, ended: make(chan error, 1)}
	if err := c.await(ctx, b, func() { c.send(b) }, b.ended); err != nil {
		return make([]any, len(commands)), slices.Repeat([]error{err}, len(commands))
	}
	return b.replies, b.errs
}

// await calls send, which sends r, and waits for the end of r. If ctx ends first, the error says whether r was sent.
func (c *reconn) await(ctx context.Context, r request, send func(), ended <-chan error) error {
	if err := ctx.Err(); err != nil {
		return notSent(err)
	}
	send()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		if c.withdraw(r) {
			return notSent(ctx.Err())
		}
		return ctx.Err()
	}
}

// commandBatch is a request that consists of arbitrary commands.
type commandBatch struct {
	commands [][]string
	guard    string // unless empty, the key by which a proxy must route them
	replies  []any
	errs     []error
	ended    chan error
}

func (b *commandBatch) encode(e *codec.Encoder) {
	for _, args := range b.commands {
		if e.Proxied && b.guard != "" && !strings.HasPrefix(args[0], "EVAL") {
			args = codec.AtKey(b.guard, args)
		}
		e.Out = resp.AppendCommand(e.Out, args)
	}
}

func (b *commandBatch) decode(d *codec.Decoder) {
	for range b.commands {
		reply, err := d.Value()
		b.replies = append(b.replies, reply)
		b.errs = append(b.errs, err)
	}
}

func (b *commandBatch) answered(*pipe) { b.ended <- nil }

func (b *commandBatch) fail(err error) { b.ended <- err }
