package postgres

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// listenTimeout bounds the wait for the first notification.
	listenTimeout = 5 * time.Second
	// resubscribeDelay is the minimum interval between two subscriptions.
	resubscribeDelay = time.Second
	// longResubscribeDelay applies instead if another attempt is unlikely to succeed, or would need an extra login.
	longResubscribeDelay = time.Minute
	// maxQuiet is how long a subscription may be quiet before a test notification is sent. The test reaches
	// all clients of the namespace, so they do not need to send their own.
	maxQuiet = 4 * time.Second
	// echoTimeout is how long the test notification may take to arrive.
	echoTimeout = time.Second
)

var (
	errPooler   = errors.New("the connection goes through a pooler")
	errBorrowed = errors.New("the Locker has only borrowed connections")
	errCrowded  = errors.New("the server has no connection to spare")
)

// listener wakes waiters when their notifications arrive. It runs LISTEN on a pooled link, which may
// also serve other requests. If no link is listening, the next waiter subscribes.
type listener struct {
	db database
	// direct is the route on which LISTEN is sent.
	direct route
	// separateDirect is set if the user has given a second URL or pool for direct.
	separateDirect bool

	mu    sync.Mutex          // guards what follows
	wakes map[string]wakeFunc // by tag
	// latest is the most recent subscription, or nil. notBefore is the earliest time for the next subscription.
	latest    *subscription
	notBefore time.Time
}

// wakeFunc wakes a waiter. notified is false if the waiter is woken as a precaution, because it may have
// missed a notification.
type wakeFunc func(notified bool)

// subscription is one LISTEN.
type subscription struct {
	// confirmed is closed by the first notification.
	confirmed chan struct{}
	// lifeCtx ends with the session, or when the subscription has failed.
	lifeCtx context.Context
	end     context.CancelCauseFunc
	// link is the listening connection. It is set before the first notification.
	link *link
	// quietSince is the time of the last notification or failed attempt to send a test. It is nil while a
	// notification is expected, which is at the start and after a test.
	quietSince atomic.Pointer[time.Time]
}

func (l *listener) add(id string, wake wakeFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wakes[id[:tagBytes]] = wake
}

func (l *listener) remove(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.wakes, id[:tagBytes])
}

// sharesPool reports whether the listener uses the store's main pool.
func (l *listener) sharesPool() bool { return l.direct.pool == l.db.route.pool }

// isListening reports whether a notification has arrived on a connection that is still open.
func (l *listener) isListening() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latest != nil && l.latest.isConfirmed() && l.latest.lifeCtx.Err() == nil
}

func (s *subscription) isConfirmed() bool {
	select {
	case <-s.confirmed:
		return true
	default:
		return false
	}
}

// start subscribes if a new subscription is due. If the listener shares the main pool, start subscribes
// synchronously, because a background request could overlap with the caller's next request and open a
// second connection.
func (l *listener) start(ctx context.Context) {
	if l.direct.pool.savesConnections() && l.sharesPool() {
		return
	}
	s, fresh := l.subscription(false)
	if !fresh {
		l.testIfQuiet(ctx, s)
		return
	}
	if l.sharesPool() {
		l.subscribe(ctx, s)
		return
	}
	l.direct.pool.tasks.start(func() { l.subscribe(l.direct.pool.lifeCtx, s) })
}

// testIfQuiet sends a test notification through the main pool if s has been quiet for maxQuiet, and
// suspects the listening connection if nothing arrives. There is no other way to detect that a
// listen-only connection is dead, or leads to a former primary.
func (l *listener) testIfQuiet(ctx context.Context, s *subscription) {
	since := s.quietSince.Load()
	if since == nil || time.Since(*since) < maxQuiet || s.lifeCtx.Err() != nil {
		return
	}
	if ourTurn := s.quietSince.CompareAndSwap(since, nil); !ourTurn {
		return
	}
	if l.notifyAll(ctx) != nil {
		s.quietSince.Store(new(time.Now()))
		return
	}
	cleared := func() bool { return s.quietSince.Load() != nil || s.lifeCtx.Err() != nil }
	time.AfterFunc(echoTimeout, func() { l.direct.pool.suspect(s.link, cleared, func() {}) })
}

// notifyAll sends a notification through the main pool. Every listener receives it, but it names no waiter.
func (l *listener) notifyAll(ctx context.Context) error { return l.db.queryJSON(ctx, "NOTIFY @", nil) }

// connectEarly opens the listener's connection in the background, so that it is ready for check. It does
// nothing if the listener shares the main pool.
func (l *listener) connectEarly(ctx context.Context) {
	if l.sharesPool() {
		return
	}
	p := l.direct.pool
	p.tasks.start(func() {
		if link, err := p.borrow(ctx, kindQuery); err == nil { // check reports a failure
			p.put(link, false)
		}
	})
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
	case <-s.confirmed:
	case <-s.lifeCtx.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	return context.Cause(s.lifeCtx)
}

// subscription returns the latest subscription, or a new one if the latest has ended and notBefore has
// passed. If now is true, notBefore is ignored. If fresh is true, the caller must pass s to subscribe.
func (l *listener) subscription(now bool) (s *subscription, fresh bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest != nil {
		active := l.latest.lifeCtx.Err() == nil
		tooSoon := !now && time.Now().Before(l.notBefore)
		if active || tooSoon {
			return l.latest, false
		}
	}
	s = &subscription{confirmed: make(chan struct{})}
	s.lifeCtx, s.end = context.WithCancelCause(context.Background())
	l.latest = s
	l.notBefore = time.Now().Add(resubscribeDelay)
	return s, true
}

// subscribe runs LISTEN, and checks that a notification sent through the main pool arrives.
func (l *listener) subscribe(ctx context.Context, s *subscription) {
	ctx, cancel := context.WithTimeout(ctx, listenTimeout)
	defer cancel()
	_, err := l.direct.use(ctx, kindQuery, func(link *link) (string, error) { return l.attach(link, s) })
	if err == nil && l.separateDirect {
		err = l.notifyAll(ctx)
	}
	if err == nil {
		err = s.await(ctx)
		if err != nil && l.separateDirect { // the link may lead to a former primary, so reconnect next time
			l.direct.pool.invalidate()
		}
	}
	if err == nil {
		return
	}
	// On a crowded server each try logs in and recounts the sessions, but a separate pool needs an extra login for that.
	costsLogin := errors.Is(err, errCrowded) && !l.sharesPool()
	if errors.Is(err, errPooler) || errors.Is(err, errBorrowed) || costsLogin {
		l.mu.Lock()
		l.notBefore = time.Now().Add(longResubscribeDelay)
		l.mu.Unlock()
	}
	s.end(err)
}

// attach directs the notifications of link to s, and returns the LISTEN statement to send on link.
func (l *listener) attach(link *link, s *subscription) (string, error) {
	own, is := link.session.(*ownSession)
	switch {
	case !is:
		return "", errBorrowed
	case link.pooled && !l.separateDirect:
		// LISTEN would remain active in a server session that the pooler hands to other clients. An explicit
		// listen URL is trusted, because it may point to a pooler in session mode.
		return "", errPooler
	case l.direct.pool.savesConnections():
		return "", errCrowded
	}
	l.direct.pool.update(func() { link.listens = true })
	s.link = link
	own.notified.Store(new(func(tag string) { l.notify(s, tag) }))
	context.AfterFunc(own.lifeCtx, func() {
		s.end(context.Cause(own.lifeCtx))
		if s.isConfirmed() { // the waiters are counting on a notification
			l.wakeAll()
		}
	})
	if l.separateDirect {
		return l.db.schema.expand("LISTEN @"), nil
	}
	return l.db.schema.expand("LISTEN @; NOTIFY @"), nil
}

// notify is called by the one goroutine that reads the session of s.
func (l *listener) notify(s *subscription, tag string) {
	s.quietSince.Store(new(time.Now()))
	if !s.isConfirmed() { // every waiter may have missed a notification
		close(s.confirmed)
		l.wakeAll()
		return
	}
	l.mu.Lock()
	wake := l.wakes[tag]
	l.mu.Unlock()
	if wake != nil {
		wake(true)
	}
}

func (l *listener) wakeAll() {
	l.mu.Lock()
	wakes := slices.Collect(maps.Values(l.wakes))
	l.mu.Unlock()
	for _, wake := range wakes {
		wake(false)
	}
}
