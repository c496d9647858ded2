package ui

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/redisnode"
)

// faultSet groups the errors of nodes by their text.
type faultSet struct {
	// nodes counts all nodes, with or without an error.
	nodes int
	// texts has each text once, in the order of first appearance.
	texts []string
	// nodesByText has the nodes for each text.
	nodesByText map[string][]string
}

func newFaultSet(nodes int) *faultSet {
	return &faultSet{nodes: nodes, nodesByText: make(map[string][]string)}
}

func voteFaults(votes []redlock.Vote) *faultSet {
	f := newFaultSet(len(votes))
	for _, v := range votes {
		switch {
		case v.Err != nil:
			f.add(v.Node, v.Err)
		case v.Outcome == backend.OutcomeSilent:
			f.add(v.Node, errSilent)
		}
	}
	return f
}

var errSilent = errors.New("no answer in time")

// NodeError finds the first T in err, or else in the errors of its nodes.
func NodeError[T any](err error) (found T, ok bool) {
	for _, candidate := range WithNodeErrors(err) {
		if errors.As(candidate, any(&found)) {
			return found, true
		}
	}
	return found, false
}

// WithNodeErrors returns err, followed by the errors of its nodes.
func WithNodeErrors(err error) []error {
	all := []error{err}
	if q, ok := errors.AsType[*redlock.QuorumError](err); ok {
		for _, v := range q.Votes {
			all = append(all, v.Err)
		}
	}
	return all
}

// FaultsIn returns the errors of the nodes in the votes of err, or "" if there are none.
func FaultsIn(err error) string {
	if q, ok := errors.AsType[*redlock.QuorumError](err); ok {
		return voteFaults(q.Votes).String()
	}
	return ""
}

// NodeFaults returns the errors of those nodes for which match is true. Each error appears once, with the nodes that
// have it.
func NodeFaults(nodes []redlock.NodeState, match func(error) bool) string {
	f := newFaultSet(len(nodes))
	for _, n := range nodes {
		if n.Err != nil && match(n.Err) {
			f.add(n.Node, n.Err)
		}
	}
	return f.String()
}

func (f *faultSet) add(node string, err error) {
	text := FaultText(err)
	if len(f.nodesByText[text]) == 0 {
		f.texts = append(f.texts, text)
	}
	f.nodesByText[text] = append(f.nodesByText[text], node)
}

// FaultText returns the text of a node's error without the node's address, so that the same fault
// reads the same on all nodes.
func FaultText(err error) string {
	if m, ok := errors.AsType[*redlock.MismatchError](err); ok && m.Cluster != "" {
		return m.Text // the advice that follows has the details
	}
	text := strings.TrimPrefix(err.Error(), redlock.ErrNoQuorum.Error()+": ")
	text = strings.TrimPrefix(text, redisnode.ErrNotSent.Error()+": ")
	if op, ok := errors.AsType[*net.OpError](err); ok {
		where := ""
		if op.Source != nil {
			where = op.Source.String() + "->"
		}
		if op.Addr != nil {
			text = strings.ReplaceAll(text, " "+where+op.Addr.String(), "")
		}
		// "dial tcp: connect: connection refused" says one thing three times. Windows says "connectex".
		for _, prefix := range []string{op.Op + " " + op.Net + ": ", "connect: ", "connectex: "} {
			text = strings.TrimPrefix(text, prefix)
		}
	}
	return text
}

// stripFrom returns the text of err without the node faults that f already lists.
func (f *faultSet) stripFrom(err error) string {
	isFault := len(f.nodesByText[FaultText(err)]) > 0
	inOnlyFault := f.nodes == 1 && len(f.texts) == 1 && strings.Contains(f.texts[0], err.Error()+": ")
	if isFault || inOnlyFault {
		return ""
	}
	text := err.Error()
	for _, fault := range f.texts { // a node's error may be its cause
		text = strings.TrimSuffix(text, ": "+fault)
	}
	return text
}

// String says each fault once, with the nodes that have it.
func (f *faultSet) String() string {
	var lines []string
	for _, text := range f.texts {
		nodes := f.nodesByText[text]
		where := strings.Join(nodes, ", ")
		if len(nodes) == f.nodes && f.nodes > 1 {
			where = fmt.Sprintf("all %d nodes", f.nodes)
		}
		lines = append(lines, where+": "+text)
	}
	return strings.Join(lines, "; ")
}
