package peers

import (
	"context"
	"errors"
	"io"
	"log"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/test/bench/internal/stores"
)

// zooKeeperPeer is the Lock of go-zookeeper/zk, on one session.
type zooKeeperPeer struct{ conn *zk.Conn }

func openZooKeeper(_ context.Context, s Settings) (Peer, error) {
	conn, _, err := zk.Connect(stores.Addrs(s.Nodes[0]), TTL, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		return nil, err
	}
	return zooKeeperPeer{conn}, nil
}

func (p zooKeeperPeer) Lock(ctx context.Context, names []string) (Held, error) {
	l := zk.NewLock(p.conn, "/peer/"+names[0], zk.WorldACL(zk.PermAll))
	if err := l.Lock(); err != nil {
		return Held{}, err
	}
	// Its wait cannot be cut off. A lock that comes after the end of the run must not count.
	if ctx.Err() != nil {
		return Held{}, errors.Join(ctx.Err(), l.Unlock())
	}
	return Held{Unlock: func(context.Context) error { return l.Unlock() }}, nil
}

func (p zooKeeperPeer) Close() error {
	p.conn.Close()
	return nil
}
