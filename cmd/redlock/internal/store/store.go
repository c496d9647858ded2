// Package store reads the addresses that a user gives as nodes. It connects to nothing.
//
//	store.go      which kind of store an address names
//	list.go       a list of addresses, some of which contain commas
//	keywords.go   PostgreSQL's keywords in place of a URL
//	passwords.go  addresses and messages without their passwords
package store

import (
	"regexp"
	"slices"
	"strings"
)

// Kind is a kind of service that is consistent by itself, so that one URL names all of it.
// A nil *store stands for Redis nodes.
type Kind struct {
	Name    string
	Schemes []string
	// SessionBound tells that a lease is bound to the session of its process. It has no handle.
	SessionBound bool
}

// The stores other than Redis.
var (
	Postgres  = &Kind{Name: "PostgreSQL", Schemes: []string{"postgres", "postgresql"}}
	Etcd      = &Kind{Name: "etcd", Schemes: []string{"etcd", "etcds"}}
	ZooKeeper = &Kind{Name: "ZooKeeper", Schemes: []string{"zk", "zks"}, SessionBound: true}
)

var stores = []*Kind{Postgres, Etcd, ZooKeeper}

var (
	redisScheme     = regexp.MustCompile(`^((rediss?|valkeys?)([+-]sentinel|\+cluster)?|unix)$`)
	manyHostsScheme = regexp.MustCompile(`[+-](sentinel|cluster)$`)
	// An @ ends the credentials and a host follows it, but not in the URL of a socket.
	endsInPassword = regexp.MustCompile(passwordName + `[^&@]*$|^unix:///.*` + passwordName + `[^&]*$`)
)

// Scheme is that of url in lower case, or empty.
func Scheme(url string) string {
	if before, _, found := strings.Cut(url, "://"); found {
		return strings.ToLower(before)
	}
	return ""
}

// Of returns the first store that one of urls names.
func Of(urls ...string) *Kind {
	for _, url := range urls {
		if areKeywords(url) {
			return Postgres
		}
		for _, s := range stores {
			if slices.Contains(s.Schemes, Scheme(url)) {
				return s
			}
		}
	}
	return nil
}

// IsRedisURL reports whether text begins with a scheme of Redis or Valkey.
func IsRedisURL(text string) bool { return redisScheme.MatchString(Scheme(text)) }
