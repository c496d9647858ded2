package postgres

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"example.com/redlock/internal/shared/lockerr"
)

// dsn is a connection string, in URL or keyword/value form. It is parsed here as well as by pgx, because
// pgx does not expose which parameters were given.
type dsn struct {
	text  string
	isURL bool
	// params are the keywords, or the parameters after the ? of a URL.
	params map[string]string
}

// These errors never quote the input, because any part of a malformed string may belong to the password.
var (
	errURL = lockerr.BadOption("not a URL like postgres://user:password@host:5432/database?sslmode=verify-full, " +
		"with valid parameters, and with special characters percent-encoded")
	errKeywords = lockerr.BadOption("neither a URL like postgres://user:password@host:5432/database, nor valid keywords like " +
		"host=db user=app dbname=shop: put spaces between them, and single quotes around a value that is empty or has a space or a =")
	errPasswordEnd = lockerr.BadOption("it is unclear where the password ends: put single quotes around it")
)

var (
	// urlForm skips the credentials, as pgx does.
	urlForm  = regexp.MustCompile(`(?s)^postgres(?:ql)?://(?:[^@/]*@)?[^?]*(\?.*)?$`)
	keyword  = regexp.MustCompile(`(?s)^([\w.]+)\s*=(\s*)('(?:[^'\\]|\\.)*'|(?:[^'\s\\]|\\.)(?:[^\s\\]|\\.)*)(?:\s+|$)`)
	emptyEnd = regexp.MustCompile(`[^=\s]\s+\w+\s*=$`)
	escaped  = regexp.MustCompile(`(?s)\\(.)`)
	// anyKeyword is like keyword, but follows pgx's more lenient rules.
	anyKeyword = regexp.MustCompile(`(?s)[^=]+=\s*('(?:[^'\\]|\\.)*'|(?:[^\s\\]|\\.)*)`)
	// runOn matches a value that has swallowed the next keyword, or the next entry of a list.
	runOn = regexp.MustCompile(`=|://|,$`)
	// knownKeyword matches the keywords that may follow an unquoted password, as libpqParameters may. Any other
	// word might be the rest of a password that contains a space.
	knownKeyword = regexp.MustCompile(`(?i)^(host|port|user|dbname|database|password|passfile|service|servicefile|options|listen|` +
		`ssl[a-z]+|pool_\w+|connect_timeout|target_session_attrs|channel_binding|require_auth|application_name|search_path|timezone|` +
		`client_encoding|krbsrvname|m(in|ax)_protocol_version)$`)
)

func readDSN(text string) (dsn, error) {
	if match := urlForm.FindStringSubmatch(text); match != nil {
		return dsn{text, true, readQuery(strings.TrimPrefix(match[1], "?"))}, nil
	}
	text = strings.TrimSpace(text)
	if emptyEnd.MatchString(text) {
		text += "''" // otherwise an appended parameter would be read as the missing value
	}
	params, err := readKeywords(text)
	return dsn{text, false, params}, err
}

// acceptedDSN returns a dsn without params for a text that pgx has accepted, so that parameters can be added.
func acceptedDSN(text string) dsn {
	if urlForm.MatchString(text) {
		return dsn{text: text, isURL: true}
	}
	// Quote an empty value and drop a trailing backslash, because either would absorb an appended parameter.
	var d dsn
	for _, match := range anyKeyword.FindAllStringSubmatch(text, -1) {
		d.text += match[0]
		if match[1] == "" {
			d.text += "''"
		}
	}
	return d
}

// readQuery parses a URL's query string. It ignores errors, which are left for pgx to report.
func readQuery(text string) map[string]string {
	params := make(map[string]string)
	for pair := range strings.SplitSeq(text, "&") {
		key, value, found := strings.Cut(pair, "=")
		if found {
			key, _ = url.PathUnescape(strings.Trim(key, " "))
			params[key], _ = url.PathUnescape(strings.Trim(value, " "))
		}
	}
	return params
}

// readKeywords parses the keyword/value form. It is stricter than libpq, which reads "user=
// password=secret" as a user name, so that the password would appear in errors and in the server's log.
func readKeywords(text string) (map[string]string, error) {
	params := make(map[string]string)
	for afterPassword := false; text != ""; {
		match := keyword.FindStringSubmatch(text)
		if match == nil {
			return nil, errKeywords
		}
		key, gap, value := match[1], match[2], match[3]
		quoted := strings.HasPrefix(value, "'")
		secret := key == "password" || key == "sslpassword"
		// A password or a URL may contain anything, if it follows its = directly.
		freeForm := secret || key == "listen"
		mayRunOn := gap != "" || !freeForm
		_, ofLibpq := libpqParameters[key]
		switch {
		case afterPassword && !ofLibpq && !knownKeyword.MatchString(key):
			return nil, errPasswordEnd
		case quoted:
			value = value[1 : len(value)-1]
		case runOn.MatchString(value) && mayRunOn:
			return nil, errKeywords
		}
		params[key] = escaped.ReplaceAllString(value, "$1")
		text = text[len(match[0]):]
		afterPassword = secret && !quoted
	}
	// Require one of these keywords, so that an unrelated string does not select the default server.
	for _, key := range []string{"host", "hostaddr", "port", "user", "dbname", "database", "service"} {
		if params[key] != "" {
			return params, nil
		}
	}
	return nil, errKeywords
}

// malformed returns the error for a connection string that is itself to blame.
func (d dsn) malformed() error {
	if d.isURL {
		return errURL
	}
	return errKeywords
}

// overridden returns d with params in place of its own.
func (d dsn) overridden(params map[string]string) dsn {
	merged := maps.Clone(d.params)
	maps.Copy(merged, params)
	return dsn{d.with(params), d.isURL, merged}
}

// with returns the connection string with params appended. They override existing parameters.
func (d dsn) with(params map[string]string) string {
	text := d.text
	for _, key := range slices.Sorted(maps.Keys(params)) {
		if !d.isURL {
			text += " " + key + "='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(params[key]) + "'"
			continue
		}
		switch has := urlForm.FindStringSubmatch(text)[1]; {
		case has == "":
			text += "?"
		case has != "?" && !strings.HasSuffix(has, "&"):
			text += "&"
		}
		text += key + "=" + strings.ReplaceAll(url.QueryEscape(params[key]), "+", "%20")
	}
	return text
}
