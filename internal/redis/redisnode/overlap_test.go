package redisnode

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestOverlappingDialsFindAServerThatDroppedTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := time.Now().Add(420 * time.Millisecond)
		accepted := make(chan net.Conn, 10)
		conn, err := dialOverlapping(t.Context(), 50*time.Millisecond, func(ctx context.Context) (net.Conn, error) {
			if time.Now().Before(back) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			time.Sleep(60 * time.Millisecond) // so that one more dial succeeds
			ours, theirs := net.Pipe()
			accepted <- theirs
			return ours, nil
		})
		if late := time.Since(back); err != nil || late != 90*time.Millisecond {
			t.Fatalf("%v after the server's return: %v", late, err)
		}
		defer conn.Close()
		<-accepted
		if _, err := (<-accepted).Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the spare connection: %v", err)
		}
	})
}

func TestOverlappingDialsEndWithTheirContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := dialOverlapping(ctx, overlapInterval, func(ctx context.Context) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got error %v, want context.DeadlineExceeded", err)
		}
	})
}
