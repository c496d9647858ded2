package redisnode

import (
	"context"
	"net"
	"sync/atomic"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
	"example.com/redlock/internal/shared/login"
	"example.com/redlock/internal/shared/tlshost"
)

// target holds a server's address and credentials, and the options for connecting to it.
type target struct {
	redisurl.URL

	// These are as in Options.
	dial          func(ctx context.Context, network, address string) (net.Conn, error)
	authenticator backend.Authenticator
	bestEffort    bool
	// urlIsWhole reports that the URL says how to connect, because no dialer or client adds TLS or credentials.
	urlIsWhole bool
	// urgent, unless nil, counts the hellos in flight that want overlapping dials. Copies of a target share it.
	urgent *atomic.Int32
	// detectsProxy makes the login find out whether the connection leads to a proxy. wasTwemproxy saves
	// the connections of isTwemproxy.
	detectsProxy, wasTwemproxy bool
	// dialer and logins are shared by the copies, too.
	dialer *dialer
	logins *login.Caller
	// login has the URL and Sentinel of each login, and parseSame serves its CredentialsIn.
	login     backend.Login
	parseSame func(rawURL string) (redisurl.URL, bool)
}

func newTarget(u redisurl.URL, o *Options) target {
	return target{
		URL: u, authenticator: o.Authenticator, bestEffort: o.BestEffort, dial: o.Dial, urlIsWhole: o.Dial == nil && !o.FromClient,
		urgent: new(atomic.Int32), dialer: newDialer(), logins: new(login.Caller), parseSame: sameAs(u, o.TLS),
	}
}

// at returns the target for one server of t.
func (t target) at(address string) target {
	t.Address = address
	if t.TLS != nil {
		t.TLS = tlshost.For(address, t.TLS)
	}
	return t
}

// isUrgent reports whether a holder is waiting to reach the server: see protocol.Hello.Urgent.
func (t target) isUrgent() bool { return t.urgent != nil && t.urgent.Load() > 0 }
