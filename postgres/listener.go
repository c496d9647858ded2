package postgres

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// listenLimit bounds the wait for the first notification.
	listenLimit = 5 * time.Second
	// relisten is the least time between two subscriptions. It is longRelisten if the last was refused.
	relisten, longRelisten = time.Second, time.Minute
)

var (
	errPooler   = errors.New("a pooler is in between")
	errBorrowed = errors.New("the Locker has only borrowed connections")
	errCrowded  = errors.New("the server has no connection to spare")
)

// listener wakes waiters when they are notified. It has no connection to itself: one of a pool
// listens beside its other work. A waiter that finds none listening has the next subscribe.
type listener struct {
	db database
	// direct is where to listen. second tells that this was given apart from the database's URL or pool.
	direct route
	second bool

	mu    sync.Mutex        // guards what follows
	wakes map[string]func() // by tag
	// latest is nil before the first subscription. The next is not made before notBefore.
	latest    *subscription
	notBefore time.Time
}

// subscription is one LISTEN.
type subscription struct {
	// heard is closed by the first notification.
	heard chan struct{}
	// life ends with the session, or when the subscription has failed.
	life context.Context
	end  context.CancelCauseFunc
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

// hears reports whether a notification has arrived on a connection that still stands.
func (l *listener) hears() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latest != nil && l.latest.hasHeard() && l.latest.life.Err() == nil
}

func (s *subscription) hasHeard() bool {
	select {
	case <-s.heard:
		return true
	default:
		return false
	}
}

// start subscribes if that is due. On the pool that also asks, the caller does it: a request beside
// the caller's next would open a second connection.
func (l *listener) start(ctx context.Context) {
	if l.direct.pool.frugal() && l.direct.pool == l.db.route.pool {
		return
	}
	s, fresh := l.subscription(false)
	switch {
	case !fresh:
	case l.direct.pool == l.db.route.pool:
		l.subscribe(ctx, s)
	default:
		l.direct.pool.tasks.start(func() { l.subscribe(l.direct.pool.life, s) })
	}
}

// check returns nil once notifications arrive.
func (l *listener) check(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	s, fresh := l.subscription(true)
	if fresh {
		l.subscribe(ctx, s)
	}
	return s.await(ctx)
}

func (s *subscription) await(ctx context.Context) error {
	select {
	case <-s.heard:
	case <-s.life.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	return context.Cause(s.life)
}

// subscription returns the latest. If fresh is set it is a new one, which the caller must subscribe.
func (l *listener) subscription(now bool) (s *subscription, fresh bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest != nil && (l.latest.life.Err() == nil || !now && time.Now().Before(l.notBefore)) {
		return l.latest, false
	}
	s = &subscription{heard: make(chan struct{})}
	s.life, s.end = context.WithCancelCause(context.Background())
	l.latest, l.notBefore = s, time.Now().Add(relisten)
	return s, true
}

// subscribe listens, and sees that a notification through the database's own pool arrives.
func (l *listener) subscribe(ctx context.Context, s *subscription) {
	ctx, cancel := context.WithTimeout(ctx, listenLimit)
	defer cancel()
	_, err := l.direct.use(ctx, inquiry, func(link *link) (string, error) { return l.attach(link, s) })
	if err == nil && l.second {
		err = l.db.ask(ctx, "NOTIFY @", nil)
	}
	if err == nil {
		err = s.await(ctx)
	}
	if err == nil {
		return
	}
	if errors.Is(err, errPooler) || errors.Is(err, errBorrowed) || errors.Is(err, errCrowded) {
		l.mu.Lock()
		l.notBefore = time.Now().Add(longRelisten)
		l.mu.Unlock()
	}
	s.end(err)
}

// attach has s get the notifications of link, and returns the statement that asks for them.
func (l *listener) attach(link *link, s *subscription) (string, error) {
	own, is := link.session.(*ownSession)
	switch {
	case !is:
		return "", errBorrowed
	case link.pooled && !l.second:
		// LISTEN would stay in a session that others get. A second URL is trusted: it may be a
		// pooler in session mode.
		return "", errPooler
	case l.direct.pool.frugal():
		return "", errCrowded
	}
	l.direct.pool.change(func() { link.listens = true })
	own.notified.Store(new(func(tag string) { l.notify(s, tag) }))
	context.AfterFunc(own.life, func() {
		s.end(context.Cause(own.life))
		if s.hasHeard() { // they are counting on a notification
			l.wakeAll()
		}
	})
	if l.second {
		return l.db.schema.expand("LISTEN @"), nil
	}
	return l.db.schema.expand("LISTEN @; NOTIFY @"), nil
}

// notify is called by the one goroutine that reads the session of s.
func (l *listener) notify(s *subscription, tag string) {
	if !s.hasHeard() { // all may have missed a notification
		close(s.heard)
		l.wakeAll()
		return
	}
	l.mu.Lock()
	wake := l.wakes[tag]
	l.mu.Unlock()
	if wake != nil {
		wake()
	}
}

func (l *listener) wakeAll() {
	l.mu.Lock()
	wakes := slices.Collect(maps.Values(l.wakes))
	l.mu.Unlock()
	for _, wake := range wakes {
		wake()
	}
}
