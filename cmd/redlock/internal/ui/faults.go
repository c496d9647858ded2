package ui

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/redisnode"
)

// faults are what nodes said or did that was no answer.
type faults struct {
	nodes int // in all
	texts []string
	// at has the nodes for each text.
	at map[string][]string
}

func newFaults(nodes int) *faults { return &faults{nodes: nodes, at: make(map[string][]string)} }

func voteFaults(votes []redlock.Vote) *faults {
	f := newFaults(len(votes))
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

// NodeFaults returns the errors of those nodes for which match is true. Each error stands once, with
// the nodes that have it.
func NodeFaults(nodes []redlock.NodeState, match func(error) bool) string {
	f := newFaults(len(nodes))
	for _, n := range nodes {
		if n.Err != nil && match(n.Err) {
			f.add(n.Node, n.Err)
		}
	}
	return f.String()
}

func (f *faults) add(node string, err error) {
	text := FaultText(err)
	if len(f.at[text]) == 0 {
		f.texts = append(f.texts, text)
	}
	f.at[text] = append(f.at[text], node)
}

// FaultText is what a node's error has in common with the same of other nodes.
func FaultText(err error) string {
	if m, ok := errors.AsType[*redlock.MismatchError](err); ok && m.Cluster != "" {
		return m.Text // advice says the rest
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
		// "dial tcp: connect: connection refused" says one thing three times.
		text = strings.TrimPrefix(strings.TrimPrefix(text, op.Op+" "+op.Net+": "), "connect: ")
	}
	return text
}

// unsaid is what err says beyond what nodes said.
func (f *faults) unsaid(err error) string {
	if len(f.at[FaultText(err)]) > 0 {
		return ""
	}
	text := err.Error()
	for _, said := range f.texts { // the nodes' own may be its cause
		text = strings.TrimSuffix(text, ": "+said)
	}
	return text
}

// String says each fault once, with the nodes that have it.
func (f *faults) String() string {
	var lines []string
	for _, text := range f.texts {
		at := f.at[text]
		switch {
		case len(at) == f.nodes && f.nodes > 1:
			text = fmt.Sprintf("all %d nodes: %s", f.nodes, text)
		default:
			text = strings.Join(at, ", ") + ": " + text
		}
		lines = append(lines, text)
	}
	return strings.Join(lines, "; ")
}
