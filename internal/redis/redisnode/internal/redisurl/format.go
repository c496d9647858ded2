package redisurl

import (
	"net/url"
	"strconv"
	"strings"
)

// Scheme returns how a URL of the given kind begins, such as "rediss+cluster://".
func Scheme(kind Kind, secure bool) string {
	scheme := "redis"
	if secure {
		scheme = "rediss"
	}
	switch kind {
	case Sentinel:
		scheme += "+sentinel"
	case Cluster:
		scheme += "+cluster"
	}
	return scheme + "://"
}

// Suggest returns a URL to suggest in a message. It has u's user and use of TLS, a placeholder for the
// password, and rest as its address.
func (u URL) Suggest(kind Kind, rest string) string {
	if u.Password != "" {
		rest = u.User + ":PASSWORD@" + rest
	}
	return Scheme(kind, u.TLS != nil) + rest
}

// SuggestSentinel is like Suggest, for a master behind the sentinels at hosts. u must have the
// credentials of a sentinel.
func (u URL) SuggestSentinel(hosts []string, master string) string {
	rest := strings.Join(hosts, ",") + "/" + master
	if u.DB != 0 {
		rest += "/" + strconv.Itoa(u.DB)
	}
	if u.Password != "" {
		rest += "?password=MASTER_PASSWORD&sentinel_password=PASSWORD"
	}
	if u.Password != "" && u.User != "" {
		rest += "&sentinel_username=" + url.QueryEscape(u.User)
	}
	return Scheme(Sentinel, u.TLS != nil) + rest
}
