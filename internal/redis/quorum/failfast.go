package quorum

import (
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// whyUnresponsive returns the node's last error if FailFast is set, a hello has just failed, and the
// next one is overdue as well. Otherwise each caller would wait for that hello to time out. It never
// blocks an operation on a lease that is held. b.mu is held.
func (p *peer) whyUnresponsive(k protocol.Kind) error {
	b := p.backend
	acquires := k == protocol.Acquire || k == protocol.Replace || k == protocol.Enter
	if !b.cfg.FailFast || !acquires {
		return nil
	}
	justFailed := p.hello.failures > 0 && b.now.Sub(p.hello.notBefore) < 2*membership.RequestTimeout
	if justFailed && p.link.Stalled(b.now) {
		return p.lastErr
	}
	return nil
}
