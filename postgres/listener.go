package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// listenLimit bounds the making of a connection that listens, and relisten is the pause before the next.
	listenLimit = 5 * time.Second
	relisten    = time.Second
)

var (
	errPooler   = errors.New("a pooler is in between")
	errDiverted = errors.New("the pool's OnNotification takes them")
)

// listener wakes waiters when they are notified. It connects when the first has to wait.
type listener struct {
	db     database
	direct *pgxpool.Pool
	once   sync.Once
	runs   sync.WaitGroup
	// hears tells that a notification has arrived on the present connection.
	hears atomic.Bool

	mu    sync.Mutex        // guards wakes
	wakes map[string]func() // by tag
}

func (l *listener) add(id string, wake func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wakes[id[:tagBytes]] = wake
}

func (l *listener) remove(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.wakes, id[:tagBytes])
}

func (l *listener) start() { l.once.Do(func() { l.runs.Go(l.run) }) }

// wait waits for the end that follows that of db.life.
func (l *listener) wait() {
	l.once.Do(func() {}) // nothing starts from here on
	l.runs.Wait()
}

func (l *listener) run() {
	for {
		if err := l.serve(); errors.Is(err, errPooler) || errors.Is(err, errDiverted) {
			return
		}
		select {
		case <-time.After(relisten):
		case <-l.db.life.Done():
			return
		}
	}
}

// serve passes on the notifications of one connection, until that fails.
func (l *listener) serve() error {
	conn, err := l.connect(l.db.life, listenLimit)
	if err != nil {
		return err
	}
	defer hangUp(conn)
	l.setHears(true)
	defer l.setHears(false)
	for {
		n, err := conn.WaitForNotification(l.db.life)
		if err != nil {
			return err
		}
		l.mu.Lock()
		wake := l.wakes[n.Payload]
		l.mu.Unlock()
		if wake != nil {
			wake()
		}
	}
}

// setHears wakes all: they may have missed a notification, or be counting on one.
func (l *listener) setHears(hears bool) {
	l.hears.Store(hears)
	l.mu.Lock()
	wakes := maps.Clone(l.wakes)
	l.mu.Unlock()
	for _, wake := range wakes {
		wake()
	}
}

// connect returns a connection that has heard a notification.
func (l *listener) connect(ctx context.Context, limit time.Duration) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	pooled, err := l.direct.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	conn := pooled.Hijack()
	if err := l.subscribe(ctx, conn); err != nil {
		hangUp(conn)
		return nil, err
	}
	return conn, nil
}

func (l *listener) subscribe(ctx context.Context, conn *pgx.Conn) error {
	// A pooler makes up the process id that it tells at login. Behind one, LISTEN would stay in a
	// session that others get. A second URL is trusted: it may be a pooler in session mode.
	pid, err := exchange(ctx, conn, "SELECT pg_backend_pid()")
	if err != nil {
		return err
	}
	if l.direct == l.db.pool && string(pid) != fmt.Sprint(conn.PgConn().PID()) {
		return errPooler
	}
	if _, err := exchange(ctx, conn, l.db.schema.expand("LISTEN @")); err != nil {
		return err
	}
	if err := l.db.ask(ctx, "NOTIFY @", nil); err != nil {
		return err
	}
	n, err := conn.WaitForNotification(ctx)
	if n == nil && err == nil {
		return errDiverted
	}
	return err
}
