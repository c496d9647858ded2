package redisurl

import (
	"reflect"
	"strings"
	"testing"
)

// The name must be equal too, because the stored configuration identifies the servers by their names.
func TestAPortAloneMeansLocalhost(t *testing.T) {
	for _, form := range []string{
		"HOST:6379",
		"HOST:6379/2",
		"redis://HOST:6379",
		"rediss://HOST:6380",
		"redis://:pw@HOST:6379",
		"redis://user:pw@HOST:6379/1",
		"redis://HOST:6379?password=pw&db=1",
		"redis+sentinel://HOST:26379,HOST:26380,other/mymaster",
		"redis+sentinel://:pw@HOST:26379,HOST:26380/mymaster/1",
		"redis+cluster://HOST:7000,HOST:7001",
		"redis://HOST:7000?addr=HOST:7001&addr=HOST:7002",
	} {
		short := strings.ReplaceAll(form, "HOST", "")
		want, err := Parse(strings.ReplaceAll(form, "HOST", "localhost"), nil)
		if err != nil {
			t.Fatalf("Parse of %s with localhost returned %v, want no error", form, err)
		}
		if got, err := Parse(short, nil); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", short, got, err, want)
		}
	}
}

func TestMistakesThatResembleAPortAlone(t *testing.T) {
	const addHost = "if the colon begins a password, add @host after it"
	for _, c := range []struct{ url, secret, says string }{
		{"redis://:s3cret", "s3cret", addHost},
		{"redis://bob:s3cret", "s3cret", addHost},
		{"redis://:123456", "123456", addHost},
		{"redis://:0123", "123", addHost},
		{"rediss://:1234abc/0", "1234", addHost},
		{"redis+sentinel://:s3cret/mymaster", "s3cret", addHost},
		{"redis://:1234@", "1234", "the host is not a name or address"},
		{"redis://:1234@:", "1234", "the port is not a number"},
		{"redis://:1234@[]:6379", "1234", "the host is not a name or address"},
		// These would send a password to the wrong host.
		{"redis://:6379?password=s3cret@other", "s3cret", "the host is ambiguous"},
		{"redis://:pw@:6379?password=s3cret@other", "s3cret", "the host is ambiguous"},
		{"redis+cluster://:s3cret@:7000,:s3cret@:7001", "s3cret", "credentials before more than one host"},
		{"redis+sentinel://:26379,localhost/mymaster", "s3cret", "the same sentinel"},
		{"redis://:s3cret@:6379;:6380", "s3cret", "semicolon"},
	} {
		_, err := Parse(c.url, nil)
		if err == nil || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), c.secret) {
			t.Errorf("%s: got %v, want %q without the password", c.url, err, c.says)
		}
	}
}
