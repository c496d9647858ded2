// Package nodetext formats messages about nodes. [Words] has the vocabulary for several nodes and for a single
// server. [Groups] lets an error say each cause once, so that it does not grow with the number of nodes.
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

// WithoutOwnAddress shortens a failed network call in text, which ends with the text of err. It removes the
// address if the name of node has it too, so that the same failure reads the same at every node. The name of a
// Sentinel master or of a Cluster slot does not say which server has failed, so there the address stays.
func WithoutOwnAddress(node, text string, err error) string {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Err == nil {
		return text
	}
	// "dial tcp 10.0.0.1:6379: connect: connection refused" says one thing three times. Windows says "connectex".
	cause := strings.TrimPrefix(strings.TrimPrefix(op.Err.Error(), "connect: "), "connectex: ")
	lookup, _ := errors.AsType[*net.DNSError](op)
	switch {
	case lookup != nil && strings.HasPrefix(node, lookup.Name+":"):
		cause = "lookup: " + lookup.Err
	case lookup != nil:
		cause = "lookup " + lookup.Name + ": " + lookup.Err
	case op.Addr != nil && !hasAddress(node, op.Addr):
		cause = op.Addr.String() + ": " + cause
	}
	return strings.ReplaceAll(text, op.Error(), cause)
}

// hasAddress reports whether the name of node has address. For TCP only the port counts, because the name may
// have a host name where the address has an IP address.
func hasAddress(node string, address net.Addr) bool {
	if tcp, ok := address.(*net.TCPAddr); ok {
		return strings.Contains(node, fmt.Sprintf(":%d", tcp.Port))
	}
	return strings.Contains(node, address.String())
}

// Disputed describes a lease or minimum hold for which backend.Status.Disputed is set.
const Disputed = "expired or deleted on the server, but a client's clock shows time left"

// ErrDisputed is the Err of a vote that shows such a lease or hold.
var ErrDisputed = errors.New(Disputed)
