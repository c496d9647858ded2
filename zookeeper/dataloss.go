package zookeeper

import "time"

// dataLossPause is how long the members must have refused a session before each check for lost data.
const dataLossPause = time.Second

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
		if sleep(z.lifeCtx, dataLossPause) && z.route.refusal() != nil && s.hasLostDataOf(z) {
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
