package goredis

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/leftover"
)

var errIdentityDown = errors.New("the identity service is down")

// entra is a provider that, like go-redis-entraid, stops refreshing when its last listener leaves.
type entra struct {
	mu        sync.Mutex // guards what follows
	token     string
	listeners map[auth.CredentialsListener]bool
	calls     int // of Subscribe
	stops     int
}

func newEntra() *entra {
	return &entra{token: "first", listeners: make(map[auth.CredentialsListener]bool)}
}

func (e *entra) Subscribe(l auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.calls++
	if e.token == "" {
		return nil, nil, errIdentityDown
	}
	e.listeners[l] = true
	return auth.NewBasicCredentials("app", e.token), func() error {
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.listeners, l)
		if len(e.listeners) == 0 {
			e.stops++
		}
		return nil
	}, nil
}

// set changes the token without telling the listeners, which it returns. An empty token is an outage.
func (e *entra) set(token string) map[auth.CredentialsListener]bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.token = token
	return maps.Clone(e.listeners)
}

func (e *entra) push(token string) {
	for l := range e.set(token) {
		l.OnNext(auth.NewBasicCredentials("app", token))
	}
}

type usage struct{ calls, listeners, stops int }

func (e *entra) want(t *testing.T, want usage) {
	t.Helper()
	e.mu.Lock()
	defer e.mu.Unlock()
	if got := (usage{e.calls, len(e.listeners), e.stops}); got != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func TestLockerStaysSubscribedUntilClose(t *testing.T) {
	t.Parallel()
	provider := newEntra()
	server := miniredis.RunT(t)
	server.RequireUserAuth("app", "first")
	client := own(t, redis.NewClient(&redis.Options{Addr: server.Addr(), StreamingCredentialsProvider: provider}))
	_, err := New(&redlock.Options{Quorum: 2}, client)
	wantErr(t, err, redlock.ErrBadOption)
	lk := closing(t, must(New(bestEffort(), client)))
	provider.want(t, usage{})
	take(t, lk)
	provider.want(t, usage{calls: 1, listeners: 1})
	for range 2 {
		wantErr(t, leftover.Close(bounded(t), lk), nil)
		await.True(t, patience, "no listener is left", func() bool { return len(provider.set("first")) == 0 })
		provider.want(t, usage{calls: 1, stops: 1})
	}
}

type providerFunc func(auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error)

func (f providerFunc) Subscribe(l auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	return f(l)
}

// wantLogins makes several logins at once, each of which waits for a second at most.
func wantLogins(t *testing.T, s *stream, token string, want error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	var logins sync.WaitGroup
	for range 8 {
		logins.Go(func() {
			if a, err := s.current(ctx); a.password != token || !errors.Is(err, want) {
				t.Errorf("got %q and %v, want %q and %v", a.password, err, token, want)
			}
		})
	}
	logins.Wait()
	synctest.Wait()
}

func TestLoginsUsePushedCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		provider := newEntra()
		s := newStream(provider)
		wantLogins(t, s, "first", nil)
		time.Sleep(time.Hour)
		provider.push("second")
		wantLogins(t, s, "second", nil)
		provider.want(t, usage{calls: 1, listeners: 1})
		s.close()
		wantLogins(t, s, "", redlock.ErrClosed)
		provider.want(t, usage{calls: 1, stops: 1})
	})
}

func TestPushDuringSubscribeIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream(providerFunc(func(l auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
			l.OnNext(auth.NewBasicCredentials("app", "second"))
			return auth.NewBasicCredentials("app", "first"), nil, nil
		}))
		defer s.close()
		wantLogins(t, s, "second", nil)
	})
}

func TestLoginsContinueAfterTheProviderHasGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		provider := newEntra()
		s := newStream(provider)
		wantLogins(t, s, "first", nil)
		for l := range provider.set("") {
			l.OnError(errIdentityDown)
		}
		wantLogins(t, s, "", errIdentityDown)
		wantLogins(t, s, "", errIdentityDown)
		provider.want(t, usage{calls: 2, listeners: 1})

		provider.set("second")
		time.Sleep(subscribeBackoff)
		wantLogins(t, s, "second", nil)
		provider.set("third") // it never pushes again
		time.Sleep(maxCredentialsAge)
		wantLogins(t, s, "third", nil)
		provider.want(t, usage{calls: 4, listeners: 1})
	})
}

func TestHangingSubscribeIsReplacedAndLeavesNoListener(t *testing.T) {
	for closeFirst, want := range map[bool]usage{false: {calls: 2, listeners: 1}, true: {calls: 2, stops: 2}} {
		synctest.Test(t, func(t *testing.T) {
			provider := newEntra()
			var called atomic.Bool
			s := newStream(providerFunc(func(l auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
				if !called.Swap(true) {
					time.Sleep(time.Hour)
				}
				return provider.Subscribe(l)
			}))
			wantLogins(t, s, "", context.DeadlineExceeded)
			time.Sleep(subscribeTimeout)
			wantLogins(t, s, "first", nil)
			if closeFirst {
				s.close()
			}
			time.Sleep(time.Hour)
			provider.want(t, want)
		})
	}
}

func TestSlowProviderServesLaterLoginsAndDoesNotBlockClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream(providerFunc(func(auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
			time.Sleep(2 * subscribeTimeout)
			return auth.NewBasicCredentials("app", "first"), func() error {
				<-t.Context().Done()
				return nil
			}, nil
		}))
		wantLogins(t, s, "", context.DeadlineExceeded)
		time.Sleep(2 * subscribeTimeout)
		wantLogins(t, s, "first", nil)
		s.close()
	})
}
