package redisurl

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// securityRule says how to handle a parameter that concerns security. A value either matches the default
// behaviour, turns verification off, or is rejected.
type securityRule struct {
	// withTLS and withoutTLS are the values, in lower case, that match the default behaviour.
	withTLS, withoutTLS []string
	// verifies is true if these values ask for the server's certificate to be checked.
	verifies bool
	// skips are the values that turn all verification off.
	skips []string
	// skipsName are the values that give up only the check of the host name. The CA would still have
	// to be checked, so they are accepted only where something else has turned all verification off.
	skipsName []string
	instead   string
}

const (
	useCA      = "a certificate is verified fully or, with skip_verify=true, not at all; give a private CA as tls-ca (in Go: Options.TLS)"
	useCAFile  = "give the CA's file as tls-ca (in Go: Options.TLS)"
	useKeyPair = "give the client's certificate and its unencrypted key as tls-cert and tls-key (in Go: Options.TLS)"
	useScheme  = "the scheme decides, redis:// for plain text and rediss:// for TLS"
	useOptions = "only Options.TLS can set that, in Go"
)

var (
	yesValues = []string{"true", "t", "1", "yes", "y"}
	noValues  = []string{"false", "f", "0", "no", "n"}
)

var securityParameters = map[string]securityRule{
	"ssl":                       {withTLS: yesValues, withoutTLS: noValues, instead: useScheme},
	"tls":                       {withTLS: yesValues, withoutTLS: noValues, instead: useScheme},
	"skip_verify":               {withTLS: noValues, withoutTLS: noValues, verifies: true, skips: yesValues, instead: useCA},
	"verifypeer":                {withTLS: []string{"full"}, verifies: true, skips: []string{"none"}, instead: useCA},
	"ssl_cert_reqs":             {withTLS: []string{"required", "cert_required"}, verifies: true, skips: []string{"none", "cert_none"}, instead: useCA},
	"ssl_check_hostname":        {withTLS: yesValues, verifies: true, skipsName: noValues, instead: useCA},
	"tls-insecure":              {instead: "in a URL, write skip_verify=true"},
	"ssl_ca_certs":              {instead: useCAFile},
	"ssl_ca_data":               {instead: useCAFile},
	"ssl_ca_path":               {instead: useCAFile},
	"ssl_certfile":              {instead: useKeyPair},
	"ssl_keyfile":               {instead: useKeyPair},
	"ssl_password":              {instead: useKeyPair},
	"ssl_min_version":           {withTLS: []string{"771"}, instead: useOptions}, // TLS 1.2
	"ssl_ciphers":               {instead: useOptions},
	"ssl_include_verify_flags":  {instead: useOptions},
	"ssl_exclude_verify_flags":  {instead: useOptions},
	"ssl_validate_ocsp":         {withTLS: noValues, withoutTLS: noValues, instead: useOptions},
	"ssl_validate_ocsp_stapled": {withTLS: noValues, withoutTLS: noValues, instead: useOptions},
	"ssl_ocsp_context":          {instead: useOptions},
	"ssl_ocsp_expected_cert":    {instead: useOptions},
}

func (r securityRule) check(p urlParameter, u urlParts, config *tls.Config) error {
	value := strings.ToLower(p.value)
	skippedBy := u.verificationSkippedBy(config)
	asksForDefault := slices.Contains(r.withTLS, value)
	skips := p.skipsVerification()
	redundant := skippedBy != "" && slices.Contains(r.skipsName, value)
	switch {
	case !u.secure && slices.Contains(r.withoutTLS, value):
		return nil
	case !asksForDefault && !skips && !redundant:
		return fmt.Errorf("the parameter %s cannot be honoured: %s", p.written, r.instead)
	case !u.secure:
		return fmt.Errorf("the parameter %s asks for TLS, so the URL must begin with %s", p.written, Scheme(u.kind, true))
	case p.name == "ssl_min_version" && config != nil && config.MinVersion != 0 && config.MinVersion < tls.VersionTLS12:
		return fmt.Errorf("the parameter %s asks for TLS 1.2, but Options.TLS allows less", p.written)
	case r.verifies && asksForDefault && skippedBy != "":
		return fmt.Errorf("the parameter %s asks for verification, which %s turns off", p.written, skippedBy)
	case skips && hasOwnVerification(config):
		return fmt.Errorf("the parameter %s turns off the verification that tls-ca (in Go: Options.TLS) asks for: leave one out", p.written)
	}
	return nil
}

func (p urlParameter) skipsVerification() bool {
	return slices.Contains(securityParameters[p.name].skips, strings.ToLower(p.value))
}

// verificationSkippedBy names what turns verification off, or returns "" if nothing does.
func (u urlParts) verificationSkippedBy(config *tls.Config) string {
	if i := slices.IndexFunc(u.query, urlParameter.skipsVerification); i >= 0 {
		return "the parameter " + u.query[i].written
	}
	if VerifiesNothing(config) {
		return "tls-insecure (in Go: Options.TLS)"
	}
	return ""
}

// tlsConfig returns config with the parameters applied. It returns a copy, because other URLs share config.
func (u urlParts) tlsConfig(config *tls.Config) *tls.Config {
	if config == nil {
		config = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	config = config.Clone()
	if slices.ContainsFunc(u.query, urlParameter.skipsVerification) {
		config.InsecureSkipVerify = true
	}
	return config
}

// VerifiesNothing reports whether config accepts any certificate.
func VerifiesNothing(config *tls.Config) bool {
	return config != nil && config.InsecureSkipVerify && !hasOwnVerification(config)
}

// hasOwnVerification reports whether config verifies with its own CAs or with a callback.
func hasOwnVerification(config *tls.Config) bool {
	if config == nil {
		return false
	}
	usesOwnCAs := config.RootCAs != nil && !config.InsecureSkipVerify
	return usesOwnCAs || config.VerifyConnection != nil || config.VerifyPeerCertificate != nil
}
