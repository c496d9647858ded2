package login

import (
	"sync"
	"time"

	"example.com/redlock/backend"
)

// The back-off grows by an eighth with each call, so it stays near an eighth of the time that the trouble has lasted.
// Doubling would overshoot: a waiter would reach its ConnectWait although the secret arrived seconds earlier.
const (
	minBackoff    = 100 * time.Millisecond
	maxBackoff    = 2 * time.Second
	backoffGrowth = 8
)

// backoff limits the calls of an Authenticator that fails or whose credentials are refused, whatever the number of
// callers. It counts time and not calls in flight, because a try may be slow and may cause other logins.
type backoff struct {
	mu       sync.Mutex // guards failures and their fields
	failures map[loginKey]*failure
}

// loginKey separates logins that can fail independently. For example, one server may still accept a cached password
// while another needs a new one.
type loginKey struct {
	url, address         string
	sentinel, unverified bool
}

func keyOf(l backend.Login) loginKey { return loginKey{l.URL, l.Address, l.Sentinel, l.Unverified} }

type failure struct {
	err       error
	delay     time.Duration
	notBefore time.Time
}

// admit returns nil if the Authenticator may be called for l, and otherwise the error of the last call.
func (b *backoff) admit(l backend.Login) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	f := b.failures[keyOf(l)]
	if f == nil {
		return nil
	}
	if time.Now().Before(f.notBefore) {
		return f.err
	}
	f.delay = min(f.delay+f.delay/backoffGrowth, maxBackoff)
	f.notBefore = time.Now().Add(f.delay)
	return nil
}

func (b *backoff) fail(l backend.Login, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failures == nil {
		b.failures = make(map[loginKey]*failure)
	}
	f := b.failures[keyOf(l)]
	if f == nil {
		f = &failure{delay: minBackoff}
		b.failures[keyOf(l)] = f
	}
	f.err, f.notBefore = err, time.Now().Add(f.delay)
}

func (b *backoff) reset(l backend.Login) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.failures, keyOf(l))
}
