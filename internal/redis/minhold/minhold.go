// Package minhold carries kept names from node to node, so that a minimum hold outlasts the nodes'
// memory. The rule has four parts, and rule_test.go checks them in every order of events:
//
//   - A name is kept once a quorum has stored its record where the lease stood, within one TTL.
//     That is shorter than a quarantine.
//   - It is freed once a quorum has stored a mark, which lasts for the time that was left.
//   - Whoever ends a quarantine first gives the node all records and marks of N − q + 1 others that
//     vote. It asks them when the credit is full. One of them was in each of those quorums, or was
//     restored itself.
//   - A node keeps the record with the largest token, unless it has a mark of that token or above.
package minhold

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

const (
	// page is about how many names a node reads or writes at once: some milliseconds.
	page = 256
	// patience bounds the wait for each page.
	patience = 2 * time.Second
)

// Node is one master.
type Node interface {
	Scan(context.Context, protocol.Scan) (protocol.ScanReply, error)
	Call(context.Context, *protocol.Call) (*protocol.Reply, error)
}

// ErrChanged tells that a node may have lost records while they were read or written.
var ErrChanged = errors.New("the node changed while kept names were copied")

// Read returns all records and marks of a node, and the guard that it showed all the time. What
// was read comes with an error, too.
func Read(ctx context.Context, n Node, keys protocol.Keyspace) (records []protocol.Record, guard string, err error) {
	for scan := (protocol.Scan{Keys: keys, Kept: true, Count: page}); ; {
		ctx, cancel := context.WithTimeout(ctx, patience)
		reply, err := n.Scan(ctx, scan)
		cancel()
		switch {
		case err != nil:
			return records, "", err
		case scan.Cursor != "" && reply.Guard != guard:
			return records, "", ErrChanged
		}
		records, guard = append(records, reply.Records...), reply.Guard
		if scan.Cursor = reply.Next; scan.Cursor == "" {
			return records, guard, nil
		}
	}
}

// Write gives a node the records, which may be those of several others.
func Write(ctx context.Context, n Node, keys protocol.Keyspace, records []protocol.Record) error {
	for ops := range slices.Chunk(operations(records), page) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		reply, err := n.Call(ctx, &protocol.Call{Keys: keys, Ops: ops})
		cancel()
		if err != nil {
			return err
		}
		for _, a := range reply.Answers {
			if a.Code == protocol.Failed {
				return errors.New("node: " + a.Err)
			}
		}
	}
	return nil
}

// operations writes each record once, with the longest time that a node has left for it.
func operations(records []protocol.Record) (ops []protocol.Op) {
	at := make(map[protocol.Record]int)
	for _, r := range records {
		op := r.Op()
		r.Left = 0
		if i, seen := at[r]; seen {
			ops[i].TTL = max(ops[i].TTL, op.TTL)
		} else {
			at[r], ops = len(ops), append(ops, op)
		}
	}
	return ops
}
