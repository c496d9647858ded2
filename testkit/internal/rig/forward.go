package rig

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// Forward carries each connection from l to the address that next returns, until the test
// ends. What is sent over those that exist when lose is called is lost.
func Forward(t testing.TB, l net.Listener, next func() string) (lose func()) {
	var forwarding sync.WaitGroup
	t.Cleanup(forwarding.Wait)
	t.Cleanup(func() { l.Close() })
	ctx, hangUp := context.WithCancel(context.Background())
	t.Cleanup(hangUp)
	var epoch atomic.Int64
	forwarding.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", next())
			if err != nil {
				client.Close()
				continue
			}
			context.AfterFunc(ctx, func() { client.Close() })
			now := epoch.Load()
			lossy := writerFunc(func(p []byte) (int, error) {
				if epoch.Load() != now {
					return len(p), nil
				}
				return server.Write(p)
			})
			forwarding.Go(func() { io.Copy(lossy, client); server.Close() })
			forwarding.Go(func() { io.Copy(client, server); client.Close() })
		}
	})
	return func() { epoch.Add(1) }
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
