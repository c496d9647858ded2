package zookeeper

import (
	"time"

	"example.com/redlock/internal/shared/wait"
)

// dataLossDelay returns how long the members must have refused z before each check for lost data. Each check dials, so
// it is made less often once z has no valid leases.
func dataLossDelay(z *session) time.Duration {
	if z.route.lasts(time.Now()) > 0 {
		return time.Second
	}
	return 2500 * time.Millisecond
}

// watchForDataLoss ends z if the ensemble has lost its data. Such an ensemble does not say that the session has
// expired, but hangs up because the client has seen a later zxid. Meanwhile it grants the session's locks to others,
// so the holders should learn of their loss at once. It returns when z ends.
func (s *store) watchForDataLoss(z *session) {
	for {
		select {
		case <-z.route.nextRefusal():
		case <-z.lifeCtx.Done():
			return
		}
		if wait.Sleep(z.lifeCtx, dataLossDelay(z)) && z.route.refusal() != nil && s.hasLostDataOf(z) {
			z.end(errExpired)
		}
	}
}

// hasLostDataOf reports whether a new write gets an earlier zxid than z has already seen. A member that merely lags or
// is full cannot cause that, because the leader numbers the write.
func (s *store) hasLostDataOf(z *session) bool {
	seen := z.route.lastZxid.Load()
	if seen == 0 {
		return false
	}
	zxid, err := s.probeWrite(z.lifeCtx, s.members)
	return err == nil && zxid < seen
}
