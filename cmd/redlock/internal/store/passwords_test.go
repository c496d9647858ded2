package store

import (
	"strings"
	"testing"
)

func TestWithoutPasswords(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"redis://a:6379":            "redis://a:6379",
		"a:6379":                    "a:6379",
		"app:x@a:6379":              "app:PASSWORD@a:6379",
		"rediss://:x:y@z@a:6379/1":  "rediss://:PASSWORD@a:6379/1",
		"redis://a:1,redis://u:x@b": "redis://a:1,redis://u:PASSWORD@b",
		"redis://a?password=x@y&db=1,valkey://b?password=x,y": "redis://a?password=PASSWORD&db=1,valkey://b?password=PASSWORD",
		"redis+sentinel://:x,y/@a,b/m?sentinel_password=x":    "redis+sentinel://:PASSWORD@a,b/m?sentinel_password=PASSWORD",
		"redis-sentinel://a,b/m?sentinelPassword=x":           "redis-sentinel://a,b/m?sentinelPassword=PASSWORD",
		"unix:///run/u:x@b/r.sock":                            "unix:///run/u:x@b/r.sock",
		"unix://u:x@/run/u:y@b.sock":                          "unix://u:PASSWORD@/run/u:y@b.sock",
	} {
		if got := WithoutPasswords(url); got != want {
			t.Errorf("%s: %s, want %s", url, got, want)
		}
	}
}

func TestAdviceHasNoPasswordOfKeywords(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`host=a password=s,e\ c@ret dbname=b`:                   "host=a password=PASSWORD dbname=b",
		`password = 'se \' cret' host=a sslpassword=secret`:     "password = PASSWORD host=a sslpassword=PASSWORD",
		`host=a listen='host=b password=secret' user=me@server`: "host=a listen=URL_WITH_PASSWORD user=me@server",
		`host=a listen=postgres://u:secret@b`:                   "host=a listen=URL_WITH_PASSWORD",
		`host=a listen=postgres://b`:                            "host=a listen=postgres://b",
	} {
		if got := WithoutPasswords(text); got != want {
			t.Errorf("WithoutPasswords(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestAdviceHasNoPasswordOfAStore(t *testing.T) {
	t.Parallel()
	for _, url := range []string{"etcd://u:#@a:1,b:2", "zk://u:#@a,b/base", "postgres://u@a:1/db?password=#&sslpassword=#&sslmode=require"} {
		if got := WithoutPasswords(strings.ReplaceAll(url, "#", "se,c@ret")); got != strings.ReplaceAll(url, "#", Placeholder) {
			t.Errorf("%s without passwords is %s, want %s in place of each #", url, got, Placeholder)
		}
	}
	for _, second := range []string{"postgres://u:secret@b/db", "postgres%3A%2F%2Fu%3Asecret%40b", "postgres://b%3Fpassword%3Dsecret"} {
		if got := WithoutPasswords("postgres://a:1/db?listen=" + second); got != "postgres://a:1/db?listen=URL_WITH_PASSWORD" {
			t.Errorf("with listen=%s, got %s, want URL_WITH_PASSWORD as that value", second, got)
		}
	}
}

func TestAHiddenPasswordLeavesTheMaster(t *testing.T) {
	const want = "redis-sentinel://h?sentinelPassword=PASSWORD#mymaster"
	if got := WithoutPasswords("redis-sentinel://h?sentinelPassword=secret#mymaster"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
