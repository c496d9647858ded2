package redisurl

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// login is a user and a password. The user may be empty.
type login struct{ user, password string }

// passwordRule says whether a URL that names a user must also have a password.
type passwordRule bool

const (
	passwordRequired passwordRule = true
	passwordOptional passwordRule = false
)

// cutLogin takes the credentials off the part of a URL that follows the scheme.
func cutLogin(s string, kind Kind, rule passwordRule) (l login, rest string, err error) {
	// The last @ ends the credentials: a host has none.
	at := strings.LastIndexByte(s, '@')
	if kind == unixSocket {
		if strings.HasPrefix(s, "/") {
			return login{}, s, nil
		}
		// A path begins at a slash; what is before it ends with an @.
		at = strings.LastIndex(s, "@/")
		if at < 0 {
			return login{}, "", errors.New("the path of a socket must begin with a slash")
		}
	}
	if at < 0 {
		return login{}, s, nil
	}
	l, err = parseLogin(s[:at], rule)
	return l, s[at+1:], err
}

func parseLogin(s string, rule passwordRule) (login, error) {
	user, password, found := strings.Cut(s, ":")
	switch {
	case endsInQuery(s):
		return login{}, errors.New("an @ follows a parameter, so the host is ambiguous: in a parameter, write @ as %40; in a " +
			"password before the host, write ? as %3F")
	case !found && rule == passwordOptional && user != "" && !strings.ContainsAny(user, "/?#,"):
		// It is a user, and not a mistyped address.
	case !found:
		// Other clients take user@host for a user, for a password, or for both.
		return login{}, errors.New("credentials without a password: write user:password@ or :password@")
	case password == "":
		return login{}, errors.New("the password is empty: fill it in, or leave out the credentials and the @")
	}
	return login{user: unescape(user, url.PathUnescape), password: unescape(password, url.PathUnescape)}, nil
}

// hostPattern matches a host with an optional port, or a port alone.
const hostPattern = `(?:(?:[\w.-]+|\[[[:xdigit:]:.]+\])(?::\d+)?|:\d+)`

// secondLogin matches a host between two logins, which would be mistaken for part of the password.
var secondLogin = lazyRegexp(`@` + hostPattern + `,.*@`)

// addressAndQuery matches hosts or a path that a query follows. Its group is that query.
var addressAndQuery = lazyRegexp(`(?:^|@)(?:` + hostPattern + `(?:,` + hostPattern + `)*(?:/[^?]*)?|/[^?]*)\?(.*)`)

// endsInQuery reports whether the text before the last @ looks like a URL with parameters. Without this
// check, the password in host:6379?password=a@b would be sent to b. The parameter db does not count,
// because its value cannot contain an @.
func endsInQuery(credentials string) bool {
	match := addressAndQuery().FindStringSubmatch(credentials)
	return match != nil && slices.ContainsFunc(splitQuery(match[1]), func(p urlParameter) bool {
		return p.known() && p.name != "db"
	})
}

// with completes l from the two named query parameters.
func (l login) with(q urlQuery, userName, passwordName string, rule passwordRule) (login, error) {
	user, err := q.merge(userName, l.user)
	if err != nil {
		return login{}, err
	}
	password, err := q.merge(passwordName, l.password)
	switch {
	case err != nil:
		return login{}, err
	case password == "" && q.has(passwordName):
		return login{}, fmt.Errorf("the parameter %s is empty: fill it in, or leave it out", passwordName)
	case password == "" && user != "" && rule == passwordRequired:
		return login{}, fmt.Errorf("the parameter %s needs %s", userName, passwordName)
	}
	return login{user: user, password: password}, nil
}

// unescape decodes s if it is validly encoded, and otherwise takes its percent signs literally.
func unescape(s string, decode func(string) (string, error)) string {
	decoded, err := decode(s)
	if err != nil {
		return s
	}
	return decoded
}
