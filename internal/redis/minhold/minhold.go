// Package minhold copies kept names from node to node, so that a minimum hold survives nodes that
// lose their data. The rule has four parts, and rule_test.go checks them in every order of events:
//
//   - A name is kept once a quorum of the nodes with the lease has stored its record, within one
//     TTL. That is shorter than a quarantine.
//   - It is freed once a quorum has stored a mark, which lasts for the time that was left.
//   - The client that ends a quarantine first gives the node all records and marks of N − q + 1
//     other nodes that vote. It reads them when the credit is full. Each of the quorums above
//     includes one of these nodes, which still has its record or was restored itself.
//   - A node keeps the record with the largest token, unless it has a mark of that token or above.
package minhold

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// pageSize is about how many names a node reads or writes at once. That takes some milliseconds.
	pageSize = 256
	// pageTimeout bounds the wait for each page.
	pageTimeout = 2 * time.Second
)

// Node is what Read and Write need of a node.
type Node interface {
	Scan(context.Context, protocol.Scan) (protocol.ScanReply, error)
	Call(context.Context, *protocol.Call) (*protocol.Reply, error)
}

// ErrChanged means that a node may have lost records while they were read or written.
var ErrChanged = errors.New("the server changed while minimum holds were copied")

// Read returns all records and marks of a node, and the guard that it has shown throughout. With
// an error it still returns the records that it has read.
func Read(ctx context.Context, n Node, keys protocol.Keyspace) (records []protocol.Record, guard string, err error) {
	scan := protocol.Scan{Keys: keys, Kept: true, Count: pageSize}
	for {
		ctx, cancel := context.WithTimeout(ctx, pageTimeout)
		reply, err := n.Scan(ctx, scan)
		cancel()
		if err != nil {
			return records, "", err
		}
		firstPage := scan.Cursor == ""
		if !firstPage && reply.Guard != guard {
			return records, "", ErrChanged
		}
		records = append(records, reply.Records...)
		guard = reply.Guard
		if reply.Next == "" {
			return records, guard, nil
		}
		scan.Cursor = reply.Next
	}
}

// Write stores records and marks on a node. They may come from several nodes, with duplicates. clocks
// reads the caller's clocks, for the traces of the records.
func Write(ctx context.Context, n Node, keys protocol.Keyspace, clocks func() monotime.Clocks, records []protocol.Record) error {
	for ops := range slices.Chunk(operations(records), pageSize) {
		ctx, cancel := context.WithTimeout(ctx, pageTimeout)
		reply, err := n.Call(ctx, &protocol.Call{Keys: keys, Clocks: clocks(), Ops: ops})
		cancel()
		if err != nil {
			return err
		}
		for _, a := range reply.Answers {
			if a.Code == protocol.Failed {
				return errors.New("server: " + a.Err)
			}
		}
	}
	return nil
}

// operations returns one operation for each distinct record, with the longest time that any node
// has left for it.
func operations(records []protocol.Record) (ops []protocol.Op) {
	index := make(map[protocol.Record]int) // in ops, by the record without its time
	for _, r := range records {
		op := r.Op()
		r.Left = 0
		if i, seen := index[r]; seen {
			ops[i].TTL = max(ops[i].TTL, op.TTL)
		} else {
			index[r] = len(ops)
			ops = append(ops, op)
		}
	}
	return ops
}
