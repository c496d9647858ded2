//go:build linux

package mysqlserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"example.com/redlock/internal/testkit/internal/loopback"
)

// galeraProvider is where Debian's package galera-4 installs the library.
const galeraProvider = "/usr/lib/galera/libgalera_smm.so"

// StartGalera is like Start for a node of a MariaDB Galera cluster. It joins the cluster of peer, or begins
// a new cluster if peer is nil. It needs Debian's packages mariadb-server, galera-4 and rsync. The node
// refuses queries until its status variable wsrep_ready is ON.
func StartGalera(ctx context.Context, peer *Server) (*Server, error) {
	var node galeraNode
	if peer != nil {
		node.peer = peer.process.Addr()
	}
	for _, address := range []*string{&node.snapshots, &node.increments} {
		port, err := loopback.FreePort()
		if err != nil {
			return nil, fmt.Errorf("mysqlserver: %w", err)
		}
		defer port.Release()
		*address = port.Addr()
	}
	return start(ctx, &node)
}

// galeraNode has the addresses that a node needs to join its cluster.
type galeraNode struct {
	peer                  string
	snapshots, increments string // where it receives a copy of the data, and the latest transactions
}

func (n *galeraNode) args(port int) []string {
	address := loopback.Port{Number: port}.Addr()
	return []string{
		"--binlog-format=ROW", "--innodb-autoinc-lock-mode=2", "--wsrep-on=ON", "--wsrep-provider=" + galeraProvider,
		"--wsrep-cluster-address=gcomm://" + n.peer, "--wsrep-node-address=" + address, "--wsrep-sst-receive-address=" + n.snapshots,
		"--wsrep-provider-options=gcache.size=16M;gmcast.listen_addr=tcp://" + address + ";ist.recv_addr=" + n.increments,
	}
}

// prepareGalera creates the folder for Galera's own tables, and lets rsync write the copy of the data.
func (s *Server) prepareGalera() error {
	const nobody = 65534 // the user that rsync becomes if root starts it
	tables := filepath.Join(s.dir, "data", "mysql")
	if err := os.MkdirAll(tables, 0o700); err != nil || os.Getuid() != 0 {
		return err
	}
	return errors.Join(os.Chown(s.dir, nobody, -1), os.Chown(filepath.Dir(tables), nobody, -1), os.Chown(tables, nobody, -1))
}
