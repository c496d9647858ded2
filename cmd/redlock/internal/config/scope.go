package config

import (
	"cmp"
	"net/url"
	"strings"

	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/internal/shared/option"
)

// Scope says which of the store's locks c selects, such as "namespace" and "redlock". An etcd URL may replace the
// namespace with a prefix, which may be empty, and a ZooKeeper URL may add a base.
func (c Config) Scope() (kind, name string) {
	namespace := cmp.Or(c.Namespace, option.DefaultNamespace)
	if c.Store() != store.Etcd && c.Store() != store.ZooKeeper {
		return "namespace", namespace
	}
	// url.Parse refuses some lists of hosts.
	_, address, _ := strings.Cut(store.WithoutPasswords(c.Nodes[0]), "://")
	address, rawQuery, _ := strings.Cut(address, "?")
	_, base, _ := strings.Cut(address, "/")
	query, _ := url.ParseQuery(rawQuery) // the store has accepted it
	switch {
	case query.Has("prefix"):
		return "prefix", query.Get("prefix")
	case base != "":
		return "namespace", namespace + " in /" + base
	}
	return "namespace", namespace
}

// Mode returns "best effort" or "checked" for Redis. The other stores have no modes, so it returns "" for them.
func (c Config) Mode() string {
	switch {
	case c.Store() != store.Redis:
		return ""
	case c.BestEffort:
		return "best effort"
	}
	return "checked"
}
