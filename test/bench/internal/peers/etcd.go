package peers

import (
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"example.com/redlock/test/bench/internal/stores"
)

// etcdPeer is the Mutex of clientv3/concurrency. Mutexes of one session do not exclude each
// other, so there is a session for each goroutine. Sessions are reused.
type etcdPeer struct {
	client *clientv3.Client
	idle   chan *concurrency.Session
}

func openEtcd(ctx context.Context, s Settings) (Peer, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: stores.Addrs(s.Nodes[0]), Logger: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	// A context that is given to NewSession would bound the session's life.
	stop := context.AfterFunc(ctx, func() { _ = client.Close() })
	defer stop()
	p := etcdPeer{client, make(chan *concurrency.Session, s.Goroutines)}
	for range s.Goroutines {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(int(TTL.Seconds())))
		if err != nil {
			return nil, errors.Join(err, p.Close())
		}
		p.idle <- session
	}
	return p, nil
}

func (p etcdPeer) Lock(ctx context.Context, names []string) (Held, error) {
	session := <-p.idle
	m := concurrency.NewMutex(session, names[0])
	if err := m.Lock(ctx); err != nil {
		p.idle <- session
		return Held{}, err
	}
	return Held{Unlock: func(ctx context.Context) error {
		defer func() { p.idle <- session }()
		return m.Unlock(ctx)
	}}, nil
}

func (p etcdPeer) Close() (err error) {
	close(p.idle)
	for session := range p.idle {
		err = errors.Join(err, session.Close())
	}
	return errors.Join(err, p.client.Close())
}
