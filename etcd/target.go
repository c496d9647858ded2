package etcd

import (
	"crypto/tls"

	"google.golang.org/grpc"

	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
)

// target says where a cluster is, how to connect to it, and where our keys are in it. It is all that differs between
// Open and New.
type target struct {
	name, prefix string
	endpoints    []endpoint
	advice       schemeAdvice
	// dialOptions override those of dial.
	dialOptions []grpc.DialOption
	identity    identity
	// config has the Authenticator, and login is what that is told, apart from the credentials.
	config driver.Config
	login  backend.Login
}

// endpoint says how to reach one member.
type endpoint struct {
	// addr is the name in messages, and dialAddr is what gRPC's dialers accept.
	addr, dialAddr string
	unix           bool
	tls            *tls.Config // nil without TLS
}

// url returns the address in the form that etcdctl accepts.
func (e endpoint) url() string {
	switch {
	case e.unix:
		return e.addr
	case e.tls != nil:
		return "https://" + e.dialAddr
	}
	return "http://" + e.dialAddr
}

// identity is a user with a password, or a token that was issued elsewhere, or empty.
type identity struct {
	backend.Credentials
	token string
}
