package redisurl

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// urlParameter is one name=value of a query.
type urlParameter struct {
	name    string // in lower case and in our spelling; empty without an =
	written string // the name as the URL has it
	value   string // still encoded
}

type urlQuery []urlParameter

// ownParameters give the addresses and credentials. Each lists the kinds of URL that accept it, where
// nil means all kinds.
var ownParameters = map[string][]Kind{
	"db":                nil,
	"username":          nil,
	"password":          nil,
	"addr":              {Sentinel, Cluster},
	"master_name":       {Sentinel},
	"sentinel_username": {Sentinel},
	"sentinel_password": {Sentinel},
	"slots":             {Cluster},
}

// otherSpellings are the names that other clients have for our own parameters.
var otherSpellings = map[string]string{
	"database":         "db",
	"sentinelmasterid": "master_name",
	"sentinelusername": "sentinel_username",
	"sentinelpassword": "sentinel_password",
}

// tuningParameters set up the connections of other clients, and have no effect here. Locks
// have their own timeouts and one connection, and always go to the master.
var tuningParameters = []string{
	// go-redis
	"client_name", "conn_max_idle_time", "conn_max_lifetime", "conn_max_lifetime_jitter", "context_timeout_enabled",
	"dial_timeout", "dialer_retries", "dialer_retry_timeout", "disableidentity", "failing_timeout_seconds",
	"identitysuffix", "idle_check_frequency", "idle_timeout", "max_active_conns", "max_concurrent_dials", "max_conn_age",
	"max_idle_conns", "max_redirects", "max_retries", "max_retry_backoff", "min_idle_conns", "min_retry_backoff",
	"pool_fifo", "pool_size", "pool_timeout", "protocol", "read_buffer_size", "read_only", "read_timeout", "replica_only",
	"route_by_latency", "route_randomly", "unstable_resp3", "use_disconnected_replicas", "write_buffer_size", "write_timeout",
	// redis-py
	"decode_responses", "encoding", "encoding_errors", "health_check_interval", "legacy_responses", "lib_name", "lib_version",
	"max_connections", "retry_on_error", "retry_on_timeout", "socket_connect_timeout", "socket_keepalive",
	"socket_read_size", "socket_timeout", "timeout",
	// Lettuce
	"clientname", "libraryname", "libraryversion",
}

func splitQuery(query string) urlQuery {
	var q urlQuery
	for pair := range strings.SplitSeq(query, "&") {
		written, value, found := strings.Cut(pair, "=")
		switch {
		case found:
			name := strings.ToLower(written)
			q = append(q, urlParameter{name: cmp.Or(otherSpellings[name], name), written: written, value: value})
		case pair != "":
			q = append(q, urlParameter{})
		}
	}
	return q
}

// values are the decoded values of a parameter.
func (q urlQuery) values(name string) []string {
	var values []string
	for _, p := range q {
		if p.name == name {
			values = append(values, unescape(p.value, url.QueryUnescape))
		}
	}
	return values
}

func (q urlQuery) has(name string) bool { return len(q.values(name)) > 0 }

// merge returns the value of a parameter that the URL may also have elsewhere.
func (q urlQuery) merge(name, elsewhere string) (string, error) {
	values := q.values(name)
	switch {
	case len(values) == 0:
		return elsewhere, nil
	case len(values) > 1:
		return "", fmt.Errorf("the parameter %s is given twice", name)
	case elsewhere != "" && elsewhere != values[0]:
		return "", fmt.Errorf("the parameter %s contradicts the part before the ?: leave one out", name)
	}
	return values[0], nil
}

func (p urlParameter) known() bool {
	_, own := ownParameters[p.name]
	_, security := securityParameters[p.name]
	return own || security || slices.Contains(tuningParameters, p.name)
}

func (p urlParameter) secret() bool { return strings.HasSuffix(p.name, "password") }

var parameterNameForm = lazyRegexp(`^[A-Za-z][\w.-]{0,39}$`)

// checkParameters rejects the parameters that are unknown or cannot safely be ignored.
func (u urlParts) checkParameters(config *tls.Config) error {
	afterPassword := false
	for _, p := range u.query {
		var err error
		switch {
		case p.known():
			err = u.checkKnown(p, config)
		case afterPassword: // do not quote it, because it may be part of the password
			err = errors.New("an unknown parameter follows a password (in a password, write & as %26)")
		case parameterNameForm().MatchString(p.written):
			err = fmt.Errorf("the parameter %s is unknown: leave it out of the URL for locks", p.written)
		default:
			err = errors.New("a parameter is not written as name=value")
		}
		if err != nil {
			return err
		}
		afterPassword = afterPassword || p.secret()
	}
	return nil
}

func (u urlParts) checkKnown(p urlParameter, config *tls.Config) error {
	rule, security := securityParameters[p.name]
	kinds, own := ownParameters[p.name]
	switch {
	case security:
		return rule.check(p, u, config)
	case kinds != nil && !slices.Contains(kinds, u.effectiveKind()):
		return fmt.Errorf("the parameter %s is for %s", p.written, Scheme(kinds[0], false))
	case p.name != "slots" && strings.Contains(p.value, ","):
		// What follows may be the next node of a list, which would be left out.
		return fmt.Errorf("the parameter %s has a comma: write it as %%2C, or begin the next URL with its scheme", p.written)
	case !own && strings.ContainsAny(p.value, ";?="):
		// What follows may concern security.
		return fmt.Errorf("the parameter %s seems to contain another parameter: separate parameters with &", p.written)
	}
	return nil
}
