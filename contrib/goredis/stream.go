package goredis

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9/auth"

	"example.com/redlock"
)

const (
	// maxCredentialsAge is how long logins use credentials without asking the provider again. Silence does
	// not prove that they are valid: after a failed refresh, go-redis-entraid 1.0.6 pushes nothing more,
	// even to later listeners, but its Subscribe still returns a valid token.
	maxCredentialsAge = time.Minute
	// subscribeBackoff is how long the error of Subscribe is reused, so that redials do not flood an identity service.
	subscribeBackoff = 500 * time.Millisecond
	// subscribeTimeout is how long new logins join a call of Subscribe, which cannot be cancelled.
	subscribeTimeout = 10 * time.Second
	// unsubscribeTimeout is how long Close waits for a provider.
	unsubscribeTimeout = time.Second
)

// stream stays subscribed to a provider from the first login until close. It ends a subscription only
// after the next one has begun, because a provider may stop refreshing when its last listener leaves.
type stream struct {
	provider auth.StreamingCredentialsProvider

	mu      sync.Mutex    // guards what follows, and is never held while the provider runs
	active  *subscription // nil before the first success, and after close
	attempt *subscription // the latest, which logins share until retryAt
	retryAt time.Time
	closed  bool
}

// newStream returns nil if there is no provider.
func newStream(provider auth.StreamingCredentialsProvider) *stream {
	if provider == nil {
		return nil
	}
	return &stream{provider: provider}
}

// current returns the credentials for a login.
func (s *stream) current(ctx context.Context) (account, error) {
	sub, err := s.subscriptionForLogin()
	if err != nil {
		return account{}, err
	}
	select {
	case <-sub.ready:
	case <-ctx.Done():
		return account{}, ctx.Err()
	}
	if sub.err != nil {
		return account{}, sub.err
	}
	user, password := sub.latest.Load().credentials.BasicAuth()
	return account{user, password}, nil
}

func (s *stream) subscriptionForLogin() (*subscription, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return nil, redlock.ErrClosed
	case s.active.isFresh():
		return s.active, nil
	case !time.Now().Before(s.retryAt):
		s.attempt = &subscription{ready: make(chan struct{})}
		s.retryAt = time.Now().Add(subscribeTimeout)
		go s.subscribe(s.attempt)
	}
	return s.attempt, nil
}

func (s *stream) subscribe(sub *subscription) {
	var first auth.Credentials
	first, sub.unsubscribe, sub.err = s.provider.Subscribe(sub)
	sub.latest.CompareAndSwap(nil, &update{first, time.Now()}) // a push may have overtaken the result
	unused := s.finish(sub)
	close(sub.ready)
	unused.end()
}

// finish records the outcome of Subscribe, and returns the subscription that is no longer needed, or nil.
func (s *stream) finish(sub *subscription) (unused *subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sub == s.attempt {
		s.retryAt = time.Now()
		if sub.err != nil {
			s.retryAt = s.retryAt.Add(subscribeBackoff)
		}
	}
	switch {
	case sub.err != nil:
		return nil
	case s.closed, s.active.isFresh():
		return sub
	}
	unused = s.active
	s.active = sub
	return unused
}

// close unsubscribes. A call of Subscribe that is still running is undone when it returns.
func (s *stream) close() {
	s.mu.Lock()
	last := s.active
	s.active = nil
	s.closed = true
	s.mu.Unlock()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		last.end()
	}()
	select {
	case <-ended:
	case <-time.After(unsubscribeTimeout):
	}
}

// subscription is the listener and the result of one call of Subscribe.
type subscription struct {
	ready       chan struct{} // is closed once unsubscribe, err and latest are set
	unsubscribe auth.UnsubscribeFunc
	err         error

	latest atomic.Pointer[update]
	failed atomic.Bool // the provider's last message was an error
}

type update struct {
	credentials auth.Credentials
	received    time.Time
}

// OnNext keeps the credentials for new logins.
func (s *subscription) OnNext(credentials auth.Credentials) {
	s.latest.Store(&update{credentials, time.Now()})
	s.failed.Store(false)
}

// OnError makes the next login subscribe again, which reports the error if it persists.
func (s *subscription) OnError(error) { s.failed.Store(true) }

// isFresh reports whether a login may rely on s, which may be nil.
func (s *subscription) isFresh() bool {
	return s != nil && !s.failed.Load() && time.Since(s.latest.Load().received) < maxCredentialsAge
}

// end unsubscribes s, which may be nil.
func (s *subscription) end() {
	if s != nil && s.unsubscribe != nil {
		_ = s.unsubscribe() // a failure affects no lock
	}
}
