package redisurl

import (
	"crypto/tls"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"

	"example.com/redlock/internal/shared/tlshost"
)

// urlScheme is what the scheme of a URL says.
type urlScheme struct {
	kind   Kind
	secure bool
	// fragment is true if the master's name follows a #, as in Lettuce's URLs.
	fragment bool
}

var urlSchemes = map[string]urlScheme{
	"unix":             {kind: unixSocket},
	"redis":            {kind: Server},
	"valkey":           {kind: Server},
	"rediss":           {kind: Server, secure: true},
	"valkeys":          {kind: Server, secure: true},
	"redis+sentinel":   {kind: Sentinel},
	"valkey+sentinel":  {kind: Sentinel},
	"rediss+sentinel":  {kind: Sentinel, secure: true},
	"valkeys+sentinel": {kind: Sentinel, secure: true},
	"redis-sentinel":   {kind: Sentinel, fragment: true},
	"rediss-sentinel":  {kind: Sentinel, secure: true, fragment: true},
	"redis+cluster":    {kind: Cluster},
	"valkey+cluster":   {kind: Cluster},
	"rediss+cluster":   {kind: Cluster, secure: true},
	"valkeys+cluster":  {kind: Cluster, secure: true},
}

// urlParts is a URL that has been split, but not yet validated.
type urlParts struct {
	urlScheme
	login    login  // the part before the @
	location string // the hosts, or the path of a socket
	path     string // what follows the hosts and their slash
	query    urlQuery
	rule     passwordRule
}

// UsesTLS reports whether the scheme of rawURL asks for TLS, as rediss does.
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

// Parse parses a URL in one of the forms that redisnode.Open documents. config is the user's TLS
// configuration, or nil. Parse avoids net/url, which would reject common unescaped passwords and quote
// them in its errors.
func Parse(raw string, config *tls.Config) (URL, error) {
	return parseWith(raw, config, passwordRequired)
}

// ParseForAuthenticator is like Parse, but accepts a user without a password.
func ParseForAuthenticator(raw string, config *tls.Config) (URL, error) {
	return parseWith(raw, config, passwordOptional)
}

func parseWith(raw string, config *tls.Config, rule passwordRule) (URL, error) {
	if raw == "" {
		return URL{}, errors.New("bad URL: it is empty")
	}
	if strings.ContainsAny(raw, " \t\r\n") {
		// A list of two URLs would otherwise be parsed as one URL with an odd password, which would then be sent
		// to the wrong server.
		return URL{}, errors.New("bad URL: it contains white space (separate URLs with commas; " +
			"in a password, write a space as %20)")
	}
	if secondURL().MatchString(raw) { // for the same reason
		return URL{}, fmt.Errorf("bad URL: %w", errSemicolon)
	}
	parsed, err := parse(raw, config, rule)
	if err != nil {
		return URL{}, fmt.Errorf("bad URL: %w", explainList(raw, err))
	}
	return parsed, nil
}

func parse(raw string, config *tls.Config, rule passwordRule) (URL, error) {
	u, err := cutURL(raw, rule)
	if err != nil {
		return URL{}, err
	}
	parsed, err := u.interpret()
	if err != nil {
		return URL{}, err
	}
	// Check the parameters last, because in a URL that was cut at a comma they may be part of a password.
	err = u.checkParameters(config)
	switch {
	case err != nil:
		return URL{}, err
	case !u.secure && config != nil:
		return URL{}, fmt.Errorf("TLS is configured, so it must begin with %s", Scheme(u.kind, true))
	case !u.secure:
		return parsed, nil
	case parsed.Hosts == nil:
		parsed.TLS = tlshost.For(parsed.Address, u.tlsConfig(config))
	default:
		parsed.TLS = u.tlsConfig(config)
	}
	return parsed, nil
}

func cutURL(raw string, rule passwordRule) (urlParts, error) {
	name, rest := cutScheme(raw)
	scheme, known := urlSchemes[name]
	if !known {
		return urlParts{}, errors.New("the scheme is not one of redis, rediss, valkey, valkeys (each also with +sentinel or " +
			"+cluster), unix; other stores are postgres://, etcd:// and zk:// (in Go: their own packages)")
	}
	manyHosts := scheme.kind == Sentinel || scheme.kind == Cluster
	if manyHosts && strings.Contains(rest, "://") {
		return urlParts{}, errors.New("it contains a second URL: write the scheme once, before all hosts, and give each server a URL of its own")
	}
	if manyHosts && secondLogin().MatchString(rest) {
		return urlParts{}, errors.New("it has credentials before more than one host: write them once, before the first (in a password, write @ as %40)")
	}
	u := urlParts{urlScheme: scheme, rule: rule}
	var err error
	u.login, rest, err = cutLogin(rest, scheme.kind, rule)
	if err != nil {
		return urlParts{}, err
	}
	master := ""
	if scheme.fragment {
		rest, master, _ = strings.Cut(rest, "#")
	}
	rest, query, _ := strings.Cut(rest, "?")
	u.location = rest
	if scheme.kind != unixSocket {
		u.location, u.path, _ = strings.Cut(rest, "/")
	}
	u.query = splitQuery(query)
	if master != "" {
		u.query = append(u.query, urlParameter{name: "master_name", value: master})
	}
	return u, nil
}

func (u urlParts) interpret() (URL, error) {
	switch u.effectiveKind() {
	case unixSocket:
		return u.socket()
	case Sentinel:
		return u.sentinel()
	case Cluster:
		return u.cluster()
	}
	return u.server()
}

// effectiveKind returns the kind of the scheme, unless a parameter overrides it. go-redis has no schemes
// for Sentinel and Cluster, and marks their URLs with master_name or addr instead.
func (u urlParts) effectiveKind() Kind {
	switch {
	case u.kind != Server:
		return u.kind
	case u.query.has("master_name"):
		return Sentinel
	case u.query.has("addr"):
		return Cluster
	}
	return Server
}

func (u urlParts) server() (URL, error) {
	address, err := hostPort(u.location, defaultPort)
	if err != nil {
		return URL{}, err
	}
	return u.at("tcp", address)
}

func (u urlParts) socket() (URL, error) {
	socket := path.Clean(u.location)
	if socket == "/" {
		return URL{}, errors.New("the socket path is missing")
	}
	return u.at("unix", socket)
}

// at interprets u as the URL of a server at one address.
func (u urlParts) at(network, address string) (URL, error) {
	parsed, err := u.session(u.login, u.path)
	if err != nil {
		return URL{}, err
	}
	parsed.Network = network
	parsed.Address = address
	parsed.Name = address + "/" + strconv.Itoa(parsed.DB)
	return parsed, nil
}

// session returns a URL with only the credentials and the database, which may also come from the query.
func (u urlParts) session(l login, db string) (URL, error) {
	l, err := l.with(u.query, "username", "password", u.rule)
	if err != nil {
		return URL{}, err
	}
	parsed := URL{User: l.user, Password: l.password}
	db, err = u.query.merge("db", db)
	if err != nil {
		return URL{}, err
	}
	if db == "" && !u.query.has("db") {
		return parsed, nil
	}
	n, err := strconv.ParseUint(db, 10, 31)
	if err != nil {
		return URL{}, errors.New("the database is not a number")
	}
	parsed.DB = int(n)
	return parsed, nil
}
