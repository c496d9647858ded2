package redisurl

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
)

func TestAURLTurnsVerificationOffForItselfOnly(t *testing.T) {
	shared := &tls.Config{MinVersion: tls.VersionTLS13}
	for _, url := range []string{
		"rediss://a?skip_verify=true",
		"rediss://a?ssl_check_hostname=False&ssl_cert_reqs=CERT_NONE",
		"rediss+sentinel://a,b/m?verifyPeer=NONE",
		"rediss+cluster://a,b?ssl_cert_reqs=none",
	} {
		for config, version := range map[*tls.Config]uint16{nil: tls.VersionTLS12, shared: tls.VersionTLS13} {
			got, err := Parse(url, config)
			if err != nil || !VerifiesNothing(got.TLS) || got.TLS.MinVersion != version {
				t.Errorf("Parse(%q) returned the TLS config %+v, %v, want no verification and MinVersion %d", url, got.TLS, err, version)
			}
		}
	}
	if shared.InsecureSkipVerify {
		t.Error("the configuration of the other URLs was changed")
	}
}

func TestAURLDoesNotOverrideConfiguredVerification(t *testing.T) {
	for name, config := range map[string]*tls.Config{
		"RootCAs":               {RootCAs: x509.NewCertPool()},
		"VerifyConnection":      {InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error { return nil }},
		"VerifyPeerCertificate": {VerifyPeerCertificate: func([][]byte, [][]*x509.Certificate) error { return nil }},
	} {
		_, err := Parse("rediss://a?skip_verify=true", config)
		if err == nil {
			t.Errorf("skip_verify is accepted with %s", name)
		}
	}
}
