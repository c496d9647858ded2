//go:build linux

package config

import (
	"slices"
	"strings"
	"testing"

	"example.com/redlock/cmd/redlock/internal/store"
)

func TestKeywordsAreOneNode(t *testing.T) {
	t.Parallel()
	const text = "host=a,b port=1,2 password=p,,q dbname=shop"
	for _, c := range []struct{ paths, env, flags []string }{
		{flags: []string{"--nodes", text}},
		{env: []string{"REDLOCK_NODES=" + text}},
		{paths: []string{writeConfig(t, "nodes: "+text)}},
		{paths: []string{writeConfig(t, "nodes:\n  - "+text)}},
		{paths: []string{writeConfig(t, "nodes: ['"+text+"']")}},
	} {
		got, _, err := configured(t, c.paths, c.env, c.flags...)
		if err != nil || !slices.Equal(got.Nodes, store.List{text}) || got.Store() != store.Postgres {
			t.Errorf("%v: got nodes %q and error %v, want the PostgreSQL server %q", c, got.Nodes, err, text)
		}
	}
	for list, want := range map[string]store.List{"[host=a,b dbname=x]": {"host=a,b dbname=x"}, "[host=a, host=b]": {"host=a", "host=b"}} {
		if got, _, err := configured(t, []string{writeConfig(t, "nodes: "+list)}, nil); err != nil || !slices.Equal(got.Nodes, want) {
			t.Errorf("%s: got nodes %q and error %v, want %q", list, got.Nodes, err, want)
		}
	}
}

func TestStoreURLsKeepTheirCommas(t *testing.T) {
	t.Parallel()
	for _, url := range []string{"etcd://a:1,b:2,c:3", "zks://u:p,q@a:1,b:2/base", "postgresql://a,b/db"} {
		for _, c := range []struct{ paths, env, flags []string }{
			{flags: []string{"--nodes", url}},
			{env: []string{"REDLOCK_NODES=" + url}},
			{paths: []string{writeConfig(t, "nodes: "+url)}},
			{paths: []string{writeConfig(t, "nodes:\n  - "+url)}},
			{paths: []string{writeConfig(t, "nodes: ["+url+"]")}},
		} {
			if got, _, err := configured(t, c.paths, c.env, c.flags...); err != nil || !slices.Equal(got.Nodes, store.List{url}) {
				t.Errorf("%v: got nodes %q and error %v, want only %q", c, got.Nodes, err, url)
			}
		}
	}
}

func TestRedisURLsKeepTheirCommas(t *testing.T) {
	t.Parallel()
	for _, want := range []store.List{
		{"redis+sentinel://:p/w,x@a:1,b,[::1]:2/m/1?sentinel_password=s"},
		{"redis+sentinel://a,b/one", "VALKEYS+SENTINEL://c,d/two", "redis-sentinel://e,f#three"},
		{"rediss+cluster://a:1,b:2?slots=1,2,3&pool_size=4"},
		{"redis://a?password=x,y", "redis://b?password=x&db=1", "c:1"},
		{"redis://u:p?password=x@a", "b:1", "unix:///s?password=x@y,z"},
		{"redis://a", "b:1", "valkey://c?db=1", "d"},
	} {
		list := strings.Join(want, ",")
		for _, c := range []struct{ paths, env, flags []string }{
			{flags: []string{"--nodes", list}},
			{env: []string{"REDLOCK_NODES=" + list}},
			{paths: []string{writeConfig(t, "nodes: "+list)}},
			{paths: []string{writeConfig(t, "nodes:\n  - "+strings.Join(want, "\n  - "))}},
			{paths: []string{writeConfig(t, "nodes: ['"+strings.Join(want, "', '")+"']")}},
		} {
			got, _, err := configured(t, c.paths, c.env, c.flags...)
			if err != nil || !slices.Equal(got.Nodes, want) {
				t.Errorf("%s by %v: got nodes %q and error %v, want %q", list, c, got.Nodes, err, want)
			}
		}
	}
}
