package etcd

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/tlshost"
)

// parseURL never quotes an invalid URL in its errors, because any part of it may belong to a password.
func parseURL(text string, c driver.Config) (t target, err error) {
	scheme, rest, _ := strings.Cut(text, "://")
	scheme = strings.ToLower(scheme)
	t.config, t.advice = c, adviceForURL
	switch {
	case scheme == "etcds":
		c.TLS = cmp.Or(c.TLS, &tls.Config{})
	case scheme != "etcd":
		return t, lockerr.BadOption("etcd: the URL must begin with etcd:// or etcds://")
	case c.TLS != nil:
		return t, lockerr.BadOption("etcd: TLS is set, but the URL is not etcds://")
	}
	// Package url cannot parse a list of hosts.
	end := strings.IndexAny(rest+"/", "/?#")
	begin := strings.LastIndex(rest[:end], "@") + 1
	u, err := url.Parse("//" + rest[:begin] + "hosts" + rest[end:])
	if err != nil || len(u.Path) > 1 || u.Fragment != "" {
		return t, lockerr.BadOption("etcd: the URL must look like etcd://host:port,host:port; use ?prefix= instead of a path, and write special characters as %%XX")
	}
	password, hasColon := u.User.Password()
	needsPassword := hasColon || c.Authenticator == nil
	incomplete := needsPassword && password == "" || u.User.Username() == ""
	if u.User != nil && incomplete {
		return t, lockerr.BadOption("etcd: the URL needs both a user and a password, or neither")
	}
	query, err := url.ParseQuery(u.RawQuery)
	t.prefix = c.Namespace + "/"
	if len(query) == 1 && len(query["prefix"]) == 1 && err == nil {
		t.prefix = query.Get("prefix")
	} else if u.RawQuery != "" {
		return t, lockerr.BadOption("etcd: the URL may have one parameter: prefix")
	}
	addrs, err := parseHosts(rest[begin:end])
	t.name = scheme + "://" + strings.Join(addrs, ",")
	for _, addr := range addrs {
		e := endpoint{addr: addr, dialAddr: addr}
		if c.TLS != nil {
			e.tls = tlshost.For(addr, c.TLS)
		}
		t.endpoints = append(t.endpoints, e)
	}
	t.identity = identity{Credentials: backend.Credentials{User: u.User.Username(), Password: password}}
	// The members share their users, so they count as one server.
	t.login = backend.Login{URL: text, Address: strings.Join(addrs, ","), CredentialsIn: t.credentialsIn}
	return t, err
}

func (t target) credentialsIn(text string) (backend.Credentials, bool) {
	other, err := parseURL(text, t.config)
	if err != nil {
		return backend.Credentials{}, false
	}
	return other.identity.Credentials, other.name == t.name && other.prefix == t.prefix
}

func parseHosts(list string) (addrs []string, err error) {
	for host := range strings.SplitSeq(list, ",") {
		u, err := url.Parse("//" + host)
		if err != nil || u.Hostname() == "" {
			return nil, lockerr.BadOption("etcd: a member in the URL is not host or host:port")
		}
		port := cmp.Or(u.Port(), "2379")
		addr := net.JoinHostPort(u.Hostname(), port)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || slices.Contains(addrs, addr) {
			return nil, lockerr.BadOption("etcd: a member in the URL has an invalid port, or is listed twice")
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}
