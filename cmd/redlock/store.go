package main

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/etcd"
	"example.com/redlock/postgres"
	"example.com/redlock/zookeeper"
)

// store is a kind of service that is consistent by itself, so that one URL names all of it.
// A nil *store stands for Redis nodes.
type store struct {
	name    string
	schemes []string
	open    func(ctx context.Context, url string, o *redlock.Options) (*redlock.Locker, error)
	// bound tells that a lease is bound to the session of its process. It has no handle.
	bound bool
}

var (
	postgresStore = &store{name: "PostgreSQL", schemes: []string{"postgres", "postgresql"}, open: postgres.Open}

	stores = []*store{
		postgresStore,
		{name: "etcd", schemes: []string{"etcd", "etcds"}, open: etcd.Open},
		{name: "ZooKeeper", schemes: []string{"zk", "zks"}, open: zookeeper.Open, bound: true},
	}
)

var (
	redisScheme     = regexp.MustCompile(`^((rediss?|valkeys?)([+-]sentinel|\+cluster)?|unix)$`)
	manyHostsScheme = regexp.MustCompile(`[+-](sentinel|cluster)$`)
	// An @ ends the credentials and a host follows it, but not in the URL of a socket.
	endsInPassword = regexp.MustCompile(passwordName + `[^&@]*$|^unix:///.*` + passwordName + `[^&]*$`)
)

// scheme is that of url in lower case, or empty.
func scheme(url string) string {
	if before, _, found := strings.Cut(url, "://"); found {
		return strings.ToLower(before)
	}
	return ""
}

// storeOf returns the first store that one of urls names.
func storeOf(urls ...string) *store {
	for _, url := range urls {
		if areKeywords(url) {
			return postgresStore
		}
		for _, s := range stores {
			if slices.Contains(s.schemes, scheme(url)) {
				return s
			}
		}
	}
	return nil
}

func (c config) store() *store { return storeOf(c.Nodes...) }

// rejoin puts the URLs together again that were split at commas of their own.
func rejoin(pieces []string) (urls []string) {
	for _, piece := range pieces {
		if last := len(urls) - 1; last >= 0 && scheme(piece) == "" && goesOn(urls[last], piece) {
			urls[last] += "," + piece
		} else {
			urls = append(urls, piece)
		}
	}
	return urls
}

// goesOn reports whether piece, which follows url and a comma and has no scheme, is part of url.
func goesOn(url, piece string) bool {
	if areKeywords(url) {
		return !areKeywords(piece)
	}
	if storeOf(url) != nil {
		// A host that was taken for part of the path would lock elsewhere.
		return !endsInPath(url)
	}
	// The rest of a password must not become a node, whose name is printed. Package redisnode
	// refuses a comma that is in the wrong place.
	return manyHostsScheme.MatchString(scheme(url)) || endsInPassword.MatchString(url)
}

func endsInPath(url string) bool { return strings.Count(url, "/") > 2 && !strings.Contains(url, "?") }

// openURLs opens Redis nodes, or one store.
func openURLs(ctx context.Context, urls []string, o *redlock.Options) (*redlock.Locker, error) {
	s := storeOf(urls...)
	switch {
	case s == nil:
		return redlock.Open(ctx, urls, o)
	case len(urls) == 1:
		return s.open(ctx, urls[0], o)
	case slices.ContainsFunc(urls, func(url string) bool { return scheme(url) != "" && storeOf(url) != s }):
		return nil, exit.Configf("the nodes mix %s with another kind of store: a lock lives in one", s.name)
	}
	return nil, exit.Configf("%s takes one URL, with all hosts before the path: %s://host1:port,host2:port", s.name, s.schemes[0])
}

// checkHandles refuses a store without handles, before a lease is taken for one.
func (s *store) checkHandles() error {
	if s != nil && s.bound {
		return exit.Usagef("on %s a lock cannot outlive its process, so there are no handles: use 'redlock run'", s.name)
	}
	return nil
}
