// Package store reads the addresses that a user gives as nodes. It connects to nothing.
//
//	store.go         which kind of store an address names
//	list.go          a list of addresses, some of which contain commas
//	keywords.go      PostgreSQL's keywords in place of a URL
//	passwords.go     addresses and messages without their passwords
//	verification.go  whether PostgreSQL's settings ask for a verified certificate
package store

import (
	"regexp"
	"slices"
	"strings"
)

// Kind is a kind of store. Redis has a URL for each node. Each of the others is consistent by itself,
// and one URL names all of it.
type Kind int

// The kinds of store.
const (
	Redis Kind = iota
	Postgres
	Etcd
	ZooKeeper
)

// kinds describes each Kind.
var kinds = []struct {
	name string
	// schemes lists the usual scheme first. Redis needs none, because it is the default for all other addresses.
	schemes []string
}{
	Redis:     {"Redis", nil},
	Postgres:  {"PostgreSQL", []string{"postgres", "postgresql"}},
	Etcd:      {"etcd", []string{"etcd", "etcds"}},
	ZooKeeper: {"ZooKeeper", []string{"zk", "zks"}},
}

func (k Kind) String() string { return kinds[k].name }

// HasHandles reports whether a lease can outlive its process. On ZooKeeper it ends with the session.
func (k Kind) HasHandles() bool { return k != ZooKeeper }

var redisScheme = regexp.MustCompile(`^((rediss?|valkeys?)([+-]sentinel|\+cluster)?|unix)$`)

// Scheme returns the scheme of url in lower case, or "" if it has none.
func Scheme(url string) string {
	if before, _, found := strings.Cut(url, "://"); found {
		return strings.ToLower(before)
	}
	return ""
}

// Of returns the first store other than Redis that one of urls names, or else Redis.
func Of(urls ...string) Kind {
	for _, url := range urls {
		if areKeywords(url) {
			return Postgres
		}
		for k, kind := range kinds {
			if slices.Contains(kind.schemes, Scheme(url)) {
				return Kind(k)
			}
		}
	}
	return Redis
}

// IsRedisURL reports whether text begins with a scheme of Redis or Valkey.
func IsRedisURL(text string) bool { return redisScheme.MatchString(Scheme(text)) }
