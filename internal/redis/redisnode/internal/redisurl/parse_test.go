package redisurl

import (
	"crypto/tls"
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	tests := []struct {
		url, name, user, password string
		db                        int
	}{
		{url: "redis://host", name: "host:6379/0"},
		{url: "redis://HOST:7000/", name: "host:7000/0"},
		{url: "REDIS://Host.Example.:06379", name: "host.example.:6379/0"},
		{url: "host", name: "host:6379/0"},
		{url: "127.0.0.1:7101", name: "127.0.0.1:7101/0"},
		{url: "host:7000/3", name: "host:7000/3", db: 3},
		{url: "redis://host/03", name: "host:6379/3", db: 3},
		{url: "redis://host?db=3", name: "host:6379/3", db: 3},
		{url: "redis://host/3?db=3", name: "host:6379/3", db: 3},
		{url: "redis://[::1]", name: "[::1]:6379/0"},
		{url: "redis://[0:0::1]:7000/2", name: "[::1]:7000/2", db: 2},
		{url: "redis://:secret@host", name: "host:6379/0", password: "secret"},
		{url: "redis://bob:secret@host", name: "host:6379/0", user: "bob", password: "secret"},
		{url: "redis://b%3Aob:p%40ss%2Fw%3F%23@host/1", name: "host:6379/1", user: "b:ob", password: "p@ss/w?#", db: 1},
		{url: "redis://bob:p@ss/w?db=9#:%zz+@host/1", name: "host:6379/1", user: "bob", password: "p@ss/w?db=9#:%zz+", db: 1},
		{url: "redis://bob:two%20words@host", name: "host:6379/0", user: "bob", password: "two words"},
		{url: "redis://bob:p?password=x@host", name: "host:6379/0", user: "bob", password: "p?password=x"},
		{url: "redis://bob:12?a=b&c@host", name: "host:6379/0", user: "bob", password: "12?a=b&c"},
		{url: "valkey://bob:secret@host/1", name: "host:6379/1", user: "bob", password: "secret", db: 1},
		{url: "redis://host?password=p%40s+s%2C=?;&username=bob&db=2", name: "host:6379/2", user: "bob", password: "p@s s,=?;", db: 2},
		{url: "redis://:secret@host?username=bob&password=secret", name: "host:6379/0", user: "bob", password: "secret"},
		{url: "redis://host?database=2&timeout=10s&clientName=shop", name: "host:6379/2", db: 2},
		{url: "redis://host?db=0&pool_size=10&dial_timeout=3s&protocol=3&", name: "host:6379/0"},
		{url: "unix:///run/r.sock?password=a@/b&socket_timeout=0.5", name: "/run/r.sock/0", password: "a@/b"},
		{url: "unix:///run/Redis.sock", name: "/run/Redis.sock/0"},
		{url: "unix:///run//a@b.sock?db=2", name: "/run/a@b.sock/2", db: 2},
		{url: "unix://bob:p/w@d@/run/redis.sock", name: "/run/redis.sock/0", user: "bob", password: "p/w@d"},
	}
	for _, test := range tests {
		got, err := Parse(test.url, nil)
		if err != nil {
			t.Errorf("Parse(%q) returned %v, want no error", test.url, err)
			continue
		}
		if got.Name != test.name || got.User != test.user || got.Password != test.password || got.DB != test.db {
			t.Errorf("%s: got %+v", test.url, got)
		}
		if got.Network != "tcp" {
			continue
		}
		if again, err := Parse(got.Name, nil); err != nil || again.Name != got.Name {
			t.Errorf("%s: the name %q is read as %q, %v", test.url, got.Name, again.Name, err)
		}
	}
}

func TestBadURLsDoNotQuoteSecrets(t *testing.T) {
	for _, url := range []string{
		"http://:s3cret@host", "redis://:s3cret@", "redis://s3cret@host", "redis://:@host", "redis://:s3cret@host:99999",
		"redis://:s3cret@host/s3cret", "redis://:s3cret@host?password=s3cret2", "redis://:s3cret@host?db=x",
		"redis://:s3cret@host/1?db=2", "redis://:s3cret@host?db=1&db=1", "redis://:s3cret@ho st", "redis://:s3cret@::1",
		"redis://:s3cret@[host]", "redis://:s3cret@host:", "redis://:s3cret@host#s3cret", "rediss://:s3cret@[fe80::1%25eth0]:1", "redis://:s3cret@host/-1",
		"unix://:s3cret@", "unix://s3cret", "unix://", "unix:///", "unix://:s3cret@/sock?s3cret", "s3cret:", "", "redis://host?db=",
		"redis://:s3cret@a redis://:s3cret@b", "redis://:s3cret@a\nredis://:s3cret@b",
	} {
		_, err := Parse(url, nil)
		if err == nil {
			t.Errorf("%s: no error", url)
		} else if strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: the error quotes the password: %v", url, err)
		}
	}
}

// A list of URLs is cut at commas: each half of one says what was wrong with the password.
func TestACommaInAPassword(t *testing.T) {
	for _, list := range []string{"redis://:pass,word@host:1", "rediss://bob:1,2@host", "redis://:1,2@host", "unix://u:a,b@/run/redis.sock"} {
		var said []string
		for half := range strings.SplitSeq(list, ",") {
			if _, err := Parse(half, nil); err != nil {
				said = append(said, err.Error())
			}
		}
		if len(said) == 0 || !strings.HasSuffix(said[0], "(in a password, write a comma as %2C)") {
			t.Errorf("the parts of %s gave the errors %q, want the first to end with the advice on commas", list, said)
		}
	}
	for _, url := range []string{"redis://:p@host:port", "host:port", "http://host"} {
		if _, err := Parse(url, nil); err == nil || strings.Contains(err.Error(), "comma") {
			t.Errorf("Parse(%q) returned %v, want an error that mentions no comma", url, err)
		}
	}
}

func TestMistakesInAListAreNamed(t *testing.T) {
	for url, says := range map[string]string{
		"redis://a:1;redis://b:2":       "semicolon",
		"redis://:p@a:1;redis://:p@b:2": "semicolon",
		"a:1;b:2":                       "semicolon",
		`"redis://a:1`:                  "quotes",
		`['a:1'`:                        "quotes",
		"[redis://a:1":                  "brackets around",
		"redis://:@a:1":                 "password is empty",
		"http://a:1":                    "scheme",
		"redis://a:1/x":                 "database",
		"valkey://:p@a;valkey://:p@b":   "semicolon",
		"redis://a:1?db=0;b:2":          "semicolon",
		"[redis+cluster://a:1":          "brackets around",
		"redis://a:1,b:2":               "several hosts",
		"redis+cluster://a:1,b:x":       "host 2: the port",
	} {
		_, err := Parse(url, nil)
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "%2C") {
			t.Errorf("%s: %v, want %q", url, err, says)
		}
	}
	if got, err := Parse(`redis://:a;"b@host`, nil); err != nil || got.Password != `a;"b` {
		t.Errorf("in a password: %+v, %v", got, err)
	}
}

func TestTLS(t *testing.T) {
	got, err := Parse("rediss://host:1", nil)
	if err != nil || got.TLS.ServerName != "host" {
		t.Errorf("got %+v, %v", got, err)
	}
	config := &tls.Config{ServerName: "other", MinVersion: tls.VersionTLS13}
	if got, err = Parse("rediss://[::1]", config); err != nil || got.TLS.ServerName != "other" || got.TLS == config {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err = Parse("redis://host", config); err == nil {
		t.Error("TLS options for a plain connection are accepted")
	}
}

func FuzzParseURL(f *testing.F) {
	for _, seed := range []string{
		"redis://u:p@h:1/2?db=2", "unix://u:p@/s?db=1", "[::1]:1/0", "rediss://:%zz@h",
		"redis+sentinel://u:p@a,b:1/m/2?sentinel_password=s", "valkeys+cluster://a,b?slots=3,2,1&ssl=true", "redis://h:1?password=a@b",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, url string) {
		got, err := Parse(url, nil)
		if err == nil && UsesTLS(url) != (got.TLS != nil) {
			t.Errorf("%q: UsesTLS disagrees with %+v", url, got)
		}
		if err != nil || got.Network != "tcp" || got.Hosts != nil {
			return
		}
		if again, err := Parse(got.Name, nil); err != nil || again.Name != got.Name {
			t.Errorf("%q: the name %q is read as %q, %v", url, got.Name, again.Name, err)
		}
	})
}

func TestOnlyAnAuthenticatorMakesThePasswordOptional(t *testing.T) {
	for raw, accepted := range map[string]bool{
		"redis://app@host":                    true,
		"redis://host?username=app":           true,
		"unix://app@/run/redis.sock":          true,
		"redis+cluster://app@a,b":             true,
		"redis+sentinel://app@a,b/mymaster":   true,
		"redis://app@a?master_name=mymaster":  false, // this user is the sentinels'
		"redis://app:@host":                   false,
		"redis://@host":                       false,
		"redis://host/0@other":                false,
		"redis+cluster://first,app@second":    false,
		"redis://host?password=top@otherhost": false,
	} {
		if _, err := Parse(raw, nil); err == nil {
			t.Errorf("%s was accepted without an Authenticator", raw)
		}
		u, err := ParseForAuthenticator(raw, nil)
		if (err == nil) != accepted || accepted && (u.User != "app" || u.Password != "") {
			t.Errorf("%s: got user %q, password %q and error %v", raw, u.User, u.Password, err)
		}
	}
}
