package zookeeper

import (
	"context"
	"errors"
	"fmt"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/internal/shared/lockerr"
)

// These remedies end an error's text, after a semicolon. Doctor moves them from there into Finding.Remedy.
const (
	upgradeSessions = "set localSessionsUpgradingEnabled=true, and restart one member at a time"
	raiseQuota      = "if the servers have room, raise that quota"
	// nameOneEnsemble insists on the same ensemble, because clients that chose different ones would each hold the lock.
	nameOneEnsemble = "name only members of one ensemble, the same for all clients"
)

var (
	errLocalSession  = fmt.Errorf("%w: the server has local sessions, which cannot have ephemeral nodes; %s", lockerr.ErrUnfit, upgradeSessions)
	errQuota         = fmt.Errorf("%w: a hard quota on the base or above it is used up; %s", lockerr.ErrUnfit, raiseQuota)
	errLoginEnforced = fmt.Errorf("%w: the server enforces a login, by SASL or another scheme that the URL does not give", lockerr.ErrNotPermitted)
)

// unnamed maps the ZooKeeper error codes that the client library does not know to errors.
var unnamed = map[zk.ErrCode]error{
	-6:   fmt.Errorf("%w: the server does not support a request: Redlock needs ZooKeeper 3.5 or later", lockerr.ErrUnfit),
	-120: errLocalSession,
	-124: errLoginEnforced,
	-125: errQuota,
	-127: errors.New("the server is overloaded, and has rejected the request"),
}

// nameCode returns the error for a code in err, or err. The client has the code only in its text.
func nameCode(err error) error {
	var code zk.ErrCode
	if _, noCode := fmt.Sscanf(err.Error(), "unknown error: %d", &code); noCode != nil || unnamed[code] == nil {
		return err
	}
	return unnamed[code]
}

// translate turns an error of the client into one for package driver, and ends or reconnects the
// session if the error calls for it.
func (s *session) translate(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, zk.ErrNoAuth), errors.Is(err, zk.ErrAuthFailed), errors.Is(err, zk.ErrInvalidACL):
		return fmt.Errorf("%w: an ACL at or below %s refuses this user or password: %v", lockerr.ErrNotPermitted, s.base, err)
	case errors.Is(err, zk.ErrNoChildrenForEphemerals):
		return fmt.Errorf("%w: %v", lockerr.ErrForeignKey, err)
	case errors.Is(err, zk.ErrSessionExpired):
		s.end(errExpired)
	case errors.Is(err, zk.ErrSessionMoved): // a member has unfrozen and processed an old handshake
		s.route.cut()
	}
	if s.ended() {
		return context.Cause(s.lifeCtx)
	}
	return nameCode(err)
}

// ignore returns nil if err is harmless, and otherwise err.
func ignore(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}
