// Package netns, for Redlock's own tests, builds a network of Linux network namespaces, in which a test
// can cause real partitions. Unlike a proxy, it also separates servers from each other. It needs root,
// ip, nft and util-linux.
//
// Each host is a namespace, and so is the switch that connects them. Nothing is added to the machine's
// own network, and no packet can reach it. The namespaces have no names: only open files and processes
// keep them alive, so the kernel removes them with their links and rules even if the test is killed.
package netns

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
)

// maxHosts is the size of the subnet 192.0.2.0/24, which is reserved for documentation.
const maxHosts = 254

// Network is a switch with its hosts. It is safe for concurrent use.
type Network struct {
	bridge namespace

	mu    sync.Mutex // guards the fields below
	hosts []*Host
	cuts  int // how many were made, which gives each a name
}

// New returns a network without hosts. The caller calls Close.
func New() (*Network, error) {
	bridge, err := newNamespace()
	if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("netns: network namespaces need root, in a container with CAP_SYS_ADMIN and CAP_NET_ADMIN: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("netns: %w", err)
	}
	if err := bridge.ip("link add br0 type bridge", "link set br0 up"); err != nil {
		return nil, errors.Join(err, bridge.Close())
	}
	return &Network{bridge: bridge}, nil
}

// AddHost connects a new host. It reaches all others, because earlier cuts do not apply to it.
func (n *Network) AddHost() (*Host, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	number := len(n.hosts) + 1
	if number > maxHosts {
		return nil, errors.New("netns: the network has no address left")
	}
	ns, err := newNamespace()
	if err != nil {
		return nil, fmt.Errorf("netns: %w", err)
	}
	h := &Host{ns: ns, ip: fmt.Sprint("192.0.2.", number)}
	n.hosts = append(n.hosts, h)
	port := fmt.Sprint("port", number)
	err = n.bridge.ip("link add "+port+" type veth peer name eth0 netns "+ns.path(), "link set "+port+" master br0 up")
	if err != nil {
		return nil, err
	}
	return h, ns.ip("address add "+h.ip+"/24 dev eth0", "link set eth0 up", "link set lo up")
}

// Cut makes the switch drop all packets between two groups of hosts, until heal is called. Hosts in
// neither group still reach both. Cuts may overlap, and healing one leaves the others in place.
func (n *Network) Cut(some, others []*Host) (heal func() error, err error) {
	return n.filter(dropRule(some, others) + dropRule(others, some))
}

func dropRule(from, to []*Host) string {
	return fmt.Sprintf("ip saddr { %s } ip daddr { %s } drop\n", addresses(from), addresses(to))
}

func addresses(hosts []*Host) string {
	var ips []string
	for _, h := range hosts {
		ips = append(ips, h.ip)
	}
	return strings.Join(ips, ", ")
}

// filter puts rules into a table of their own, so that they begin and end at the same instant.
func (n *Network) filter(rules string) (remove func() error, err error) {
	n.mu.Lock()
	n.cuts++
	table := fmt.Sprint("table bridge cut", n.cuts)
	n.mu.Unlock()
	err = n.bridge.nft(table + " {\nchain forward {\ntype filter hook forward priority 0\n" + rules + "}\n}")
	if err != nil {
		return nil, err
	}
	return sync.OnceValue(func() error { return n.bridge.nft("delete " + table) }), nil
}

// Close removes the network. It does not end the processes on its hosts.
func (n *Network) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	err := n.bridge.Close()
	for _, h := range n.hosts {
		err = errors.Join(err, h.ns.Close())
	}
	return err
}
