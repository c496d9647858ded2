package redisurl

import (
	"net/url"
	"strconv"
	"strings"
)

// Scheme is how a URL of a kind begins, for messages.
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

// Redacted returns a URL like that of parsed, for people. It has a word in the place of a password.
func (u URL) Redacted(kind Kind, rest string) string {
	if u.Password != "" {
		rest = u.User + ":PASSWORD@" + rest
	}
	return Scheme(kind, u.TLS != nil) + rest
}

// RedactedSentinel is paste for a master behind the sentinels at hosts. t has the login of one of them.
func (u URL) RedactedSentinel(hosts []string, master string) string {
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
