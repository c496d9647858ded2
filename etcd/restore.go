package etcd

import (
	"context"
	"time"

	"example.com/redlock/internal/shared/wait"
)

// tokenLag is how long a probe with a token may remain unanswered after a later probe without it was answered.
const tokenLag = time.Second

// checkToken ends the login of l if its token makes requests hang. It does nothing while another check runs.
//
// etcd's simple token contains the Raft index of the login, and a member waits for that index before it checks the
// token. A cluster that was restored from a snapshot counts from the beginning again, so it waits instead of refusing.
func (c *cluster) checkToken(l *link) {
	if l.token == "" || l.checkingToken.Swap(true) {
		return
	}
	defer l.checkingToken.Store(false)
	if c.tokenHangs(l) {
		l.logOut()
	}
}

// tokenHangs reports whether a probe without the token overtakes one with it, while the token works for no other request.
//
// A timeout would prove nothing, and needless logins are expensive for the server. A member that is slow, frozen or
// cut off delays both probes alike. One that answers a probe has applied every login, so it has no index to wait for.
func (c *cluster) tokenHangs(l *link) bool {
	pending, cancel := context.WithCancel(l.lifeCtx)
	defer cancel()
	served := l.served.Load()
	go func() {
		defer cancel()
		_ = l.probe(l.withToken(pending), c.prefix) // even an error shows that it does not hang
	}()
	overtaken := wait.Sleep(pending, slowRequest) && answered(l.probe(pending, c.prefix))
	return overtaken && wait.Sleep(pending, tokenLag) && l.served.Load() == served
}
