package redisgate

import (
	"crypto/rand"
	"strconv"
	"sync"
	"time"
)

const (
	// receiptPrefix keeps receipts within an ACL pattern such as ~redlock-gate:*.
	receiptPrefix = "redlock-gate:receipt:"
	// receiptTTL is how long Redis can answer a repeated write. A later repeat fails, so safety does not depend on it.
	receiptTTL = 2 * time.Minute
	// registerAfter leaves a write the rest of receiptTTL to reach Redis.
	registerAfter = receiptTTL / 2
)

var receiptMillis = strconv.FormatInt(receiptTTL.Milliseconds(), 10)

// sender numbers writes that are sent one after another, so that Redis needs only one receipt for all of them. A write
// runs only if that receipt exists and shows an earlier number. One goroutine uses a sender at a time.
type sender struct {
	receipt string // the key
	writes  uint64
	session string    // from the latest registration
	writer  *Writer   // for which it is registered, or nil
	renewed time.Time // when the latest request that renewed the receipt was sent
}

// ready reports whether s can expect its receipt to exist. Another Writer's registration does not count, because Redis may have
// lost its data before w opened the gate.
func (s *sender) ready(w *Writer) bool {
	// The monotonic clock can stop while the machine is suspended.
	return s.writer == w && max(time.Since(s.renewed), time.Since(s.renewed.Round(0))) < registerAfter
}

// senders reuses a gate's senders, so that it has only as many receipts as concurrent writes.
type senders struct {
	mu   sync.Mutex // guards idle
	idle []*sender
}

func (p *senders) take(tag string) *sender {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return &sender{receipt: receiptPrefix + rand.Text() + ":{" + tag + "}"}
	}
	s := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	return s
}

func (p *senders) put(s *sender) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, s)
}
