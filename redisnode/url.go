package redisnode

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"example.com/redlock/internal/shared/tlshost"
)

// target is where and as whom to connect.
type target struct {
	name           string
	network        string // as net.Dial has it
	address        string // empty if there are hosts
	user, password string
	db             int
	tls            *tls.Config // nil: none; with hosts, not yet bound to one of them

	hosts                          []string // host:port of the sentinels or of the cluster's seeds; nil for a server at one address
	master                         string   // the name that sentinels know the master by; empty without Sentinel
	sentinelUser, sentinelPassword string
	slots                          []int // the three hash slots of a cluster; nil without one

	// These are as in Hooks and Options.
	dial        func(ctx context.Context, network, address string) (net.Conn, error)
	credentials func(ctx context.Context) (user, password string, err error)
	bestEffort  bool
	// urgent, unless nil, counts the hellos in flight that want overlapping dials. Copies of a target share it.
	urgent *atomic.Int32
	// withoutACL makes the login leave out the default user from the start.
	withoutACL bool
	// dialer is shared by the copies, too.
	dialer *dialer
}

// urlKind says what the address in a URL leads to.
type urlKind int

const (
	serverURL urlKind = iota
	socketURL
	sentinelURL
	clusterURL
)

// urlScheme is what the scheme of a URL says.
type urlScheme struct {
	kind   urlKind
	secure bool
	// fragment is true if a # is followed by the master's name, as Lettuce has it.
	fragment bool
}

var urlSchemes = map[string]urlScheme{
	"unix":             {kind: socketURL},
	"redis":            {kind: serverURL},
	"valkey":           {kind: serverURL},
	"rediss":           {kind: serverURL, secure: true},
	"valkeys":          {kind: serverURL, secure: true},
	"redis+sentinel":   {kind: sentinelURL},
	"valkey+sentinel":  {kind: sentinelURL},
	"rediss+sentinel":  {kind: sentinelURL, secure: true},
	"valkeys+sentinel": {kind: sentinelURL, secure: true},
	"redis-sentinel":   {kind: sentinelURL, fragment: true},
	"rediss-sentinel":  {kind: sentinelURL, secure: true, fragment: true},
	"redis+cluster":    {kind: clusterURL},
	"valkey+cluster":   {kind: clusterURL},
	"rediss+cluster":   {kind: clusterURL, secure: true},
	"valkeys+cluster":  {kind: clusterURL, secure: true},
}

// urlParts is a URL that is cut up, but not yet understood.
type urlParts struct {
	urlScheme
	login    login  // what stands before the @
	location string // the hosts, or the path of a socket
	path     string // what follows the hosts and their slash
	query    urlQuery
}

// UsesTLS reports whether the scheme of rawURL asks for TLS, as rediss does.
// Only such a URL may be opened with Options.TLS.
func UsesTLS(rawURL string) bool {
	scheme, _ := cutScheme(rawURL)
	return urlSchemes[scheme].secure
}

func cutScheme(raw string) (scheme, rest string) {
	scheme, rest, found := strings.Cut(raw, "://")
	if !found {
		return "redis", raw
	}
	return strings.ToLower(scheme), rest
}

// parseURL takes apart what Open documents. net/url would refuse the raw
// passwords that people have, and quote them in its errors.
func parseURL(raw string, config *tls.Config) (target, error) {
	if raw == "" {
		return target{}, errors.New("redisnode: bad node URL: it is empty")
	}
	if strings.ContainsAny(raw, " \t\r\n") {
		// Two URLs that were meant as a list would otherwise pass for one with
		// an odd password, and the password be sent to the wrong server.
		return target{}, errors.New("redisnode: bad node URL: it contains white space (separate URLs with commas; " +
			"in a password, write a space as %20)")
	}
	if secondURL.MatchString(raw) { // for the same reason
		return target{}, fmt.Errorf("redisnode: bad node URL: %w", errSemicolon)
	}
	t, err := readURL(raw, config)
	if err != nil {
		return target{}, fmt.Errorf("redisnode: bad node URL: %w", explainList(raw, err))
	}
	return t, nil
}

func readURL(raw string, config *tls.Config) (target, error) {
	u, err := cutURL(raw)
	if err != nil {
		return target{}, err
	}
	t, err := u.target()
	if err != nil {
		return target{}, err
	}
	// The parameters come last: in half of a URL they may be part of a password.
	err = u.checkParameters(config)
	switch {
	case err != nil:
		return target{}, err
	case !u.secure && config != nil:
		return target{}, fmt.Errorf("TLS is configured, so it must begin with %s", schemeOfKind(u.kind, true))
	case !u.secure:
		return t, nil
	case t.hosts == nil:
		t.tls = tlshost.For(t.address, u.tlsConfig(config))
	default:
		t.tls = u.tlsConfig(config)
	}
	return t, nil
}

// schemeOfKind is how a URL of a kind begins, for messages.
func schemeOfKind(kind urlKind, secure bool) string {
	scheme := "redis"
	if secure {
		scheme = "rediss"
	}
	switch kind {
	case sentinelURL:
		scheme += "+sentinel"
	case clusterURL:
		scheme += "+cluster"
	}
	return scheme + "://"
}

func cutURL(raw string) (urlParts, error) {
	name, rest := cutScheme(raw)
	scheme, known := urlSchemes[name]
	if !known {
		return urlParts{}, errors.New("the scheme is not one of redis, rediss, valkey, valkeys (each also with +sentinel or " +
			"+cluster), unix; other stores are postgres://, etcd:// and zk:// (in Go: their own packages)")
	}
	manyHosts := scheme.kind == sentinelURL || scheme.kind == clusterURL
	if manyHosts && strings.Contains(rest, "://") {
		return urlParts{}, errors.New("it contains a second URL: write the scheme once, before all hosts, and give each node a URL of its own")
	}
	if manyHosts && secondLogin.MatchString(rest) {
		return urlParts{}, errors.New("it has credentials before more than one host: write them once, before the first (in a password, write @ as %40)")
	}
	u := urlParts{urlScheme: scheme}
	var err error
	u.login, rest, err = cutLogin(rest, scheme.kind)
	if err != nil {
		return urlParts{}, err
	}
	master := ""
	if scheme.fragment {
		rest, master, _ = strings.Cut(rest, "#")
	}
	rest, query, _ := strings.Cut(rest, "?")
	u.location = rest
	if scheme.kind != socketURL {
		u.location, u.path, _ = strings.Cut(rest, "/")
	}
	u.query = splitQuery(query)
	if master != "" {
		u.query = append(u.query, urlParameter{name: "master_name", value: master})
	}
	return u, nil
}

func (u urlParts) target() (target, error) {
	switch u.effectiveKind() {
	case socketURL:
		return u.socket()
	case sentinelURL:
		return u.sentinel()
	case clusterURL:
		return u.cluster()
	}
	return u.server()
}

// effectiveKind is the kind of the scheme, unless parameters say another. go-redis has no schemes
// for Sentinel and Cluster: only their URLs have master_name or addr.
func (u urlParts) effectiveKind() urlKind {
	switch {
	case u.kind != serverURL:
		return u.kind
	case u.query.has("master_name"):
		return sentinelURL
	case u.query.has("addr"):
		return clusterURL
	}
	return serverURL
}

func (u urlParts) server() (target, error) {
	address, err := hostPort(u.location, defaultPort)
	if err != nil {
		return target{}, err
	}
	return u.at("tcp", address)
}

func (u urlParts) socket() (target, error) {
	path := filepath.Clean(u.location)
	if path == string(filepath.Separator) {
		return target{}, errors.New("the socket path is missing")
	}
	return u.at("unix", path)
}

// at is the target of a server at one address.
func (u urlParts) at(network, address string) (target, error) {
	t, err := u.session(u.login, u.path)
	if err != nil {
		return target{}, err
	}
	t.network = network
	t.address = address
	t.name = address + "/" + strconv.Itoa(t.db)
	return t, nil
}

// session is a target with the credentials and the database, which the query may give too.
func (u urlParts) session(l login, db string) (target, error) {
	l, err := l.with(u.query, "username", "password")
	if err != nil {
		return target{}, err
	}
	t := target{user: l.user, password: l.password}
	db, err = u.query.merge("db", db)
	if err != nil {
		return target{}, err
	}
	if db == "" && !u.query.has("db") {
		return t, nil
	}
	n, err := strconv.ParseUint(db, 10, 31)
	if err != nil {
		return target{}, errors.New("the database is not a number")
	}
	t.db = int(n)
	return t, nil
}
