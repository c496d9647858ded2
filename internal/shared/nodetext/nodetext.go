// Package nodetext words what happened at several nodes, so that an error says each cause once and
// does not grow with the number of nodes.
package nodetext

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// Group is the nodes of which the same text is true.
type Group struct {
	Text  string
	Nodes []string
}

// Groups has each text once, in the order of first appearance.
type Groups []Group

// Add records that text is true of node.
func (gs *Groups) Add(node, text string) {
	i := gs.index(text)
	if i < 0 {
		i = len(*gs)
		*gs = append(*gs, Group{Text: text})
	}
	(*gs)[i].Nodes = append((*gs)[i].Nodes, node)
}

// Has reports whether text is true of any node.
func (gs Groups) Has(text string) bool { return gs.index(text) >= 0 }

func (gs Groups) index(text string) int {
	return slices.IndexFunc(gs, func(g Group) bool { return g.Text == text })
}

// LargestFirst returns the groups in descending order of size.
func (gs Groups) LargestFirst() Groups {
	return slices.SortedStableFunc(slices.Values(gs), func(a, b Group) int { return len(b.Nodes) - len(a.Nodes) })
}

// maxNames is the length of a list that is still short. Two IPv4 addresses with ports fit.
const maxNames = 48

// Names returns "all 3 nodes" if the group has all of total nodes. Otherwise it returns "a, b, c", or
// "a and 2 more" if that list is long.
func (g Group) Names(total int) string {
	list := strings.Join(g.Nodes, ", ")
	switch {
	case len(g.Nodes) == 1:
		return list
	case len(g.Nodes) == total:
		return fmt.Sprintf("all %d nodes", total)
	case len(list) > maxNames:
		return fmt.Sprintf("%s and %d more", g.Nodes[0], len(g.Nodes)-1)
	}
	return list
}

// WithoutAddress removes the addresses of a failed network call from text, which ends with the text
// of err. The same failure then reads the same at every node.
func WithoutAddress(text string, err error) string {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Err == nil {
		return text
	}
	// "dial tcp 10.0.0.1:6379: connect: connection refused" says one thing three times.
	return strings.ReplaceAll(text, op.Error(), strings.TrimPrefix(op.Err.Error(), "connect: "))
}
