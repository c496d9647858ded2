package etcd

import (
	"cmp"
	"crypto/tls"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/lockerr"
)

// targetOf returns the cluster of a client's configuration.
//
// A client from clientv3.New would apply the same settings, but its connections log in for every stream, at any member, and
// log a warning for every cancelled request. In clientv3 3.6 it also blocks on a member that is down, if the options include WithBlock.
func targetOf(config clientv3.Config, c driver.Config) (t target, err error) {
	switch {
	case len(config.Endpoints) == 0 || slices.Contains(config.Endpoints, ""):
		return t, lockerr.BadOption("etcd: the clientv3.Config has no endpoints, or an empty one")
	case c.TLS != nil || c.Authenticator != nil:
		return t, lockerr.BadOption("etcd: set TLS and credentials in the clientv3.Config, not in Options.TLS or Options.Authenticator")
	}
	t = target{name: strings.Join(config.Endpoints, ","), prefix: c.Namespace + "/", advice: adviceForConfig}
	for _, addr := range config.Endpoints {
		t.endpoints = append(t.endpoints, parseEndpoint(addr, config.TLS))
	}
	if config.DialKeepAliveTime > 0 {
		t.dialOptions = append(t.dialOptions, grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time: config.DialKeepAliveTime, Timeout: config.DialKeepAliveTimeout, PermitWithoutStream: config.PermitWithoutStream,
		}))
	}
	t.dialOptions = append(t.dialOptions, config.DialOptions...)
	t.identity.Credentials = backend.Credentials{User: config.Username, Password: config.Password}
	if token := reflect.ValueOf(config).FieldByName("Token"); token.IsValid() { // clientv3 3.6 lacks this field
		t.identity.token = token.String()
	}
	return t, nil
}

// parseEndpoint interprets an address as clientv3 does. The scheme decides about TLS, or config if the scheme does not.
func parseEndpoint(addr string, config *tls.Config) endpoint {
	e := endpoint{addr: addr, dialAddr: addr}
	var serverName string // gRPC defaults to the host. Under clientv3, that overrides config.ServerName.
	scheme, rest, _ := strings.Cut(addr, ":")
	if scheme == "unix" || scheme == "unixs" {
		if !strings.HasPrefix(rest, "///") {
			rest = strings.TrimPrefix(rest, "//") // a relative path
		}
		e.dialAddr, e.unix, serverName = "unix:"+rest, true, path.Base(rest)
	} else if u, err := url.Parse(addr); err == nil && u.Host != "" {
		if scheme = u.Scheme; scheme == "http" || scheme == "https" {
			e.dialAddr = u.Host
		} else { // only the user's own dialer understands the address
			serverName = u.Hostname()
		}
	} else {
		scheme = ""
	}
	if scheme == "https" || scheme == "unixs" || scheme != "http" && config != nil {
		e.tls = cmp.Or(config, &tls.Config{}).Clone()
		e.tls.ServerName = serverName
	}
	return e
}
