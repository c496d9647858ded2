package redisurl

import (
	"crypto/tls"
	"reflect"
	"strings"
	"testing"
)

func TestURLsOfSentinelAndCluster(t *testing.T) {
	slots := []int{1000, 8500, 15500}
	for url, want := range map[string]URL{
		"redis+sentinel://A:1,b,[::1]/myMaster": {Name: "myMaster/0", Master: "myMaster", Hosts: []string{"a:1", "b:26379", "[::1]:26379"}},
		"valkey+sentinel://u:p,/@a/m/2?sentinel_username=su&sentinel_password=sp": {
			Name: "m/2", Master: "m", DB: 2, Hosts: []string{"a:26379"}, User: "u", Password: "p,/", SentinelUser: "su", SentinelPassword: "sp",
		},
		"redis+sentinel://a/m?password=p&sentinelPassword=sp&db=1": {
			Name: "m/1", Master: "m", DB: 1, Hosts: []string{"a:26379"}, Password: "p", SentinelPassword: "sp",
		},
		"redis+sentinel://a/7/0": {Name: "7/0", Master: "7", Hosts: []string{"a:26379"}},
		// Lettuce: the credentials are the master's.
		"redis-sentinel://:p@a,b:2/3?timeout=1s#m": {Name: "m/3", Master: "m", DB: 3, Hosts: []string{"a:26379", "b:2"}, Password: "p"},
		"redis-sentinel://a?sentinelMasterId=m":    {Name: "m/0", Master: "m", Hosts: []string{"a:26379"}},
		// go-redis: they are the sentinels'.
		"redis://su:sp@a/3?master_name=m&addr=b:2&addr=c:3&username=u&password=p": {
			Name: "m/3", Master: "m", DB: 3, Hosts: []string{"a:6379", "b:2", "c:3"}, User: "u", Password: "p", SentinelUser: "su", SentinelPassword: "sp",
		},
		"redis+cluster://u:p@a:1,b/0":        {Name: "cluster", Slots: slots, Hosts: []string{"a:1", "b:6379"}, User: "u", Password: "p"},
		"valkey+cluster://a?slots=16383,0,7": {Name: "cluster", Slots: []int{0, 7, 16383}, Hosts: []string{"a:6379"}},
		"redis://:p@a:1?addr=b:2":            {Name: "cluster", Slots: slots, Hosts: []string{"a:1", "b:2"}, Password: "p"},
	} {
		want.Network = "tcp"
		got, err := Parse(url, nil)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v\ngot  %+v\nwant %+v", url, err, got, want)
		}
	}
}

func TestRefusalsOfURLsSayWhyAndQuoteNoSecret(t *testing.T) {
	for _, c := range []struct{ url, says string }{
		{"redis+sentinel://:s3cret@a,b", "name is missing"},
		{"redis+sentinel://a/0", "name is missing"},
		{"redis+sentinel://a,b,A:26379/m", "hosts 1 and 3 are the same"},
		{"redis+sentinel://a,/m", "host 2"},
		{"redis+sentinel://a/m,b", "a comma follows"},
		{"redis+sentinel://a/0#m", "only letters"},
		{"redis+sentinel://a/m?master_name=n", "master_name contradicts"},
		{"redis+sentinel://a/m?sentinel_username=s3cret", "needs sentinel_password"},
		{"redis+sentinel://:s3cret@a/m,redis+sentinel://:s3cret@b/n", "second URL"},
		{"redis+cluster://" + strings.Repeat("a,", 64) + "a", "more than 64 hosts"},
		{"redis+cluster://a/1", "supports only database 0"},
		{"redis+cluster://a?slots=", "three different"},
		{"redis+cluster://a?slots=1,2", "three different"},
		{"redis+cluster://a?slots=1,2,2", "three different"},
		{"redis+cluster://a?slots=1,2,3,4", "three different"},
		{"redis+cluster://a?slots=1,2,16384", "three different"},
		{"redis://a?slots=1,2,3", "slots is for redis+cluster://"},
		{"redis://a?sentinel_password=s3cret", "sentinel_password is for redis+sentinel://"},
		{"redis://a?password=", "password is empty"},
		{"redis://a?password=s3cret&password=s3cret", "password is given twice"},
		{"redis://bob:s3cret@a?username=eve", "username contradicts"},
		{"redis://a?password=x,s3cret", "%2C"},
		{"redis://a?password=x&s3cret=y", "%26"},
		{"redis://a?s3cret", "name=value"},
		{"redis://a?pool_sise=1&password=s3cret", "pool_sise is unknown"},
		{"redis://a?timeout=1;ssl=true", "separate parameters with &"},
		{"redis://a:1?password=x@s3cret", "%40"},
		{"redis://a?password=x:y@s3cret", "%40"},
		{"redis://[::1]/2?db=2&password=x@s3cret:1", "%40"},
		{"redis://:s3cret@a?client_name=me@b", "%40"},
		{"redis+sentinel://a:1,b:2/m?sentinel_password=x@s3cret/m", "%40"},
		{"unix://:x@/sock?password=x@/s3cret", "%40"},
		{"redis://a?ssl=true", "ssl asks for TLS, so the URL must begin with rediss://"},
		{"redis+cluster://a?ssl_cert_reqs=required", "must begin with rediss+cluster://"},
		{"rediss://a?tls=false", "tls cannot be honoured: the scheme decides"},
		{"redis://a?skip_verify=true", "must begin with rediss://"},
		{"rediss://a?skip_verify=false&skip_verify=true", "skip_verify asks for verification"},
		{"rediss://a?ssl_cert_reqs=none&ssl_check_hostname=true", "which the parameter ssl_cert_reqs turns off"},
		{"rediss://a?skip_verify=true&verifyPeer=CA", "verifyPeer cannot"},
		{"rediss://a?skip_verify=", "skip_verify cannot"},
		{"rediss://a?ssl_cert_reqs=optional", "ssl_cert_reqs cannot"},
		{"rediss://a?ssl_check_hostname=False", "ssl_check_hostname cannot"},
		{"rediss://a?verifyPeer=CA", "verifyPeer cannot"},
		{"rediss://a?ssl_ca_certs=/ca.pem", "tls-ca"},
		{"rediss://a?ssl_password=s3cret", "tls-key"},
		{"rediss://a?ssl_min_version=772", "Options.TLS"},
	} {
		_, err := Parse(c.url, nil)
		if err == nil || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %v, want %q", c.url, err, c.says)
		}
	}
}

func TestParametersThatMatchTheDefaultsAreAccepted(t *testing.T) {
	for _, query := range []string{"skip_verify=false", "verifyPeer=FULL", "ssl_cert_reqs=CERT_REQUIRED", "ssl_check_hostname=True"} {
		url := "rediss://a?ssl=true&" + query
		got, err := Parse(url, nil)
		if err != nil || got.TLS.InsecureSkipVerify {
			t.Errorf("Parse(%q) returned %+v, %v, want TLS without InsecureSkipVerify", url, got, err)
		}
		_, err = Parse(url, &tls.Config{InsecureSkipVerify: true})
		if err == nil {
			t.Errorf("%s is accepted, but nothing is verified", url)
		}
	}
	_, err := Parse("redis://a?ssl=false&skip_verify=false", nil)
	if err != nil {
		t.Error(err)
	}
}

func TestTLSOfSeveralHostsIsBoundToNone(t *testing.T) {
	for _, url := range []string{
		"rediss+sentinel://a,b/m", "valkeys+sentinel://a/m", "rediss-sentinel://a#m", "rediss://a?master_name=m",
		"rediss+cluster://a,b", "VALKEYS+cluster://a", "valkeys://a?addr=b:1",
	} {
		for _, config := range []*tls.Config{nil, {MinVersion: tls.VersionTLS13}} {
			got, err := Parse(url, config)
			if err != nil || !UsesTLS(url) || got.TLS == nil || got.TLS == config || got.TLS.ServerName != "" {
				t.Fatalf("Parse(%q) returned %+v, %v and UsesTLS %v, want TLS with a config of its own and no ServerName",
					url, got, err, UsesTLS(url))
			}
			if config != nil && got.TLS.MinVersion != config.MinVersion {
				t.Errorf("%s: the options are lost", url)
			}
		}
	}
	for _, url := range []string{"redis+sentinel://a/m", "valkey+cluster://a", "valkey://a", "rediss:1"} {
		_, err := Parse(url, &tls.Config{})
		if err == nil || UsesTLS(url) {
			t.Errorf("%s is taken for TLS", url)
		}
	}
}

func TestURLsThatWouldBePartlyIgnoredAreRejected(t *testing.T) {
	for raw, want := range map[string]string{
		"rediss+sentinel://:a@h1,:b@h2/mymaster": "more than one host",
		"rediss+cluster://u:a@h1:1,u:b@h2:2":     "more than one host",
		"rediss://h?ssl_min_version=771":         "allows less",
	} {
		if _, err := Parse(raw, &tls.Config{MinVersion: tls.VersionTLS10}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) returned %v, want an error with %q", raw, err, want)
		}
	}
}
