package redisnode

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// securityRule says what becomes of a parameter that concerns security. None changes anything:
// it asks for what is done anyway, or it is refused.
type securityRule struct {
	// withTLS and withoutTLS are the values, in lower case, that ask for what is done.
	withTLS, withoutTLS []string
	// verifies is true if these values ask for the server's certificate to be checked.
	verifies bool
	instead  string
}

const (
	useCA      = "certificates are always verified; give a private CA as tls-ca (in Go: Options.TLS)"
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
	"skip_verify":               {withTLS: noValues, withoutTLS: noValues, verifies: true, instead: useCA},
	"verifypeer":                {withTLS: []string{"full"}, verifies: true, instead: useCA},
	"ssl_cert_reqs":             {withTLS: []string{"required", "cert_required"}, verifies: true, instead: useCA},
	"ssl_check_hostname":        {withTLS: yesValues, verifies: true, instead: useCA},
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

func (r securityRule) check(p urlParameter, scheme urlScheme, config *tls.Config) error {
	value := strings.ToLower(p.value)
	fitsTLS := slices.Contains(r.withTLS, value)
	switch {
	case !scheme.secure && slices.Contains(r.withoutTLS, value):
		return nil
	case !fitsTLS:
		return fmt.Errorf("the parameter %s cannot be honoured: %s", p.written, r.instead)
	case !scheme.secure:
		return fmt.Errorf("the parameter %s asks for TLS, so the URL must begin with %s", p.written, schemeOfKind(scheme.kind, true))
	case p.name == "ssl_min_version" && config != nil && config.MinVersion != 0 && config.MinVersion < tls.VersionTLS12:
		return fmt.Errorf("the parameter %s asks for TLS 1.2, but Options.TLS allows less", p.written)
	case r.verifies && verifiesNothing(config):
		return fmt.Errorf("the parameter %s asks for verification, which Options.TLS turns off", p.written)
	}
	return nil
}

func verifiesNothing(config *tls.Config) bool {
	return config != nil && config.InsecureSkipVerify && config.VerifyConnection == nil && config.VerifyPeerCertificate == nil
}
