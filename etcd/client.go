package etcd

import (
	"cmp"
	"crypto/tls"
	"net/url"
	"path"
	"reflect"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

// targetOf returns the cluster of a client, with the client's settings.
//
// Client.Dial would apply those too, but its connections log in for every stream, at any member, and log a warning for
// every cancelled request. In clientv3 3.6 it also blocks on a member that is down, if the options include WithBlock.
func targetOf(client *clientv3.Client, c driver.Config) (t target, err error) {
	switch {
	case client == nil || len(client.Endpoints()) == 0:
		return t, backend.BadOption("etcd: New needs a client with endpoints")
	case c.TLS != nil || c.Authenticator != nil:
		return t, backend.BadOption("etcd: configure TLS and credentials on the client, not in Options.TLS or Options.Authenticator")
	}
	config, found := fieldOf[clientv3.Config](client, "cfg")
	if !found {
		return t, backend.BadOption("etcd: New cannot read the settings of this version of clientv3; upgrade Redlock, or use Open")
	}
	addrs := client.Endpoints()
	t = target{name: strings.Join(addrs, ","), prefix: c.Namespace + "/", advice: adviceForClient}
	for _, addr := range addrs {
		t.endpoints = append(t.endpoints, parseEndpoint(addr, config.TLS))
	}
	if config.DialKeepAliveTime > 0 {
		t.dialOptions = append(t.dialOptions, grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time: config.DialKeepAliveTime, Timeout: config.DialKeepAliveTimeout, PermitWithoutStream: config.PermitWithoutStream,
		}))
	}
	t.dialOptions = append(t.dialOptions, config.DialOptions...)
	t.identity = func() identity { // like clientv3, it follows changes to these fields
		token, _ := fieldOf[string](client, "Token") // new in 3.7
		return identity{backend.Credentials{User: client.Username, Password: client.Password}, token}
	}
	return t, nil
}

// fieldOf reads a field of client that may be unexported or missing. clientv3 has no method that returns its Config.
func fieldOf[T any](client *clientv3.Client, name string) (value T, found bool) {
	field := reflect.ValueOf(client).Elem().FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return value, false
	}
	return *(*T)(field.Addr().UnsafePointer()), true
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
		} else { // only the client's own dialer understands the address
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
