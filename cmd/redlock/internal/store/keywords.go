package store

import (
	"regexp"
	"strings"

	"example.com/redlock/cmd/redlock/internal/exit"
)

// PostgreSQL may be named by keywords in place of a URL: host=db user=app dbname=shop.
var (
	keywords = regexp.MustCompile(`(?is)^\s*([\w.]+\s*=.*\s)?(host|hostaddr|port|user|dbname|database|service)\s*=`)
	// secretKeyword matches a value as libpq reads it. The value of listen may have a password of its own.
	secretKeyword = regexp.MustCompile(`(?is)(\b(?:\w*password|listen)\s*=\s*)(?:'(?:[^'\\]|\\.)*'|(?:[^\s\\]|\\.)*)`)
	// quotedPassword matches from a password to the end of a message that quotes it: nothing tells
	// where the password of a malformed text ends.
	quotedPassword = regexp.MustCompile(`(?is)((?:^|[\s"',;=])\w*password\s*=).*`)
	strayKeyword   = regexp.MustCompile(`(?i)^(host|port|user|dbname|\w*password|ssl[a-z]+)=`)
)

func areKeywords(nodes string) bool { return keywords.MatchString(nodes) }

// withoutKeywordPasswords replaces the passwords in keywords that are well-formed.
func withoutKeywordPasswords(nodes string) string {
	return secretKeyword.ReplaceAllStringFunc(nodes, func(pair string) string {
		key := secretKeyword.FindStringSubmatch(pair)[1]
		switch {
		case !strings.HasPrefix(key, "listen"):
			return key + Placeholder
		case listenSecret.MatchString(pair):
			return key + "URL_WITH_" + Placeholder
		}
		return pair
	})
}

// RefuseStrayKeywords returns an error if the shell has cut keywords off from --nodes. The first
// would become the name of a lock in another database. It would be printed and stored, even if it is
// the password.
func RefuseStrayKeywords(nodes string, args []string) error {
	if areKeywords(nodes) && len(args) > 0 && strayKeyword.MatchString(args[0]) {
		return exit.Usagef("put quotes around all keywords of --nodes")
	}
	return nil
}
