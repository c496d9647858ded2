package redisurl

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// These match a piece of a list of URLs that was written in another way than with commas.
var (
	secondURL  = regexp.MustCompile(`(?i);(` + schemePattern() + `)://`)
	secondHost = regexp.MustCompile(`^[^?]*;[^@]*$|;[\w.-]+:\d+$`)
	enclosed   = regexp.MustCompile(`^\[?["'“‘]|^\[[\w+-]+://`)
)

// schemePattern is a regular expression that matches any of urlSchemes. It also takes Lettuce's
// "-sentinel" for every "+sentinel": an unknown scheme of that form is no part of a password either.
func schemePattern() string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(urlSchemes)) {
		names = append(names, regexp.QuoteMeta(name))
	}
	return strings.ReplaceAll(strings.Join(names, "|"), `\+sentinel`, `[+-]sentinel`)
}

var errSemicolon = errors.New("it contains a semicolon: separate URLs with commas")

// explainList returns why raw is no URL: a mistake in the list that it was cut from, or else err.
func explainList(raw string, err error) error {
	switch {
	case enclosed.MatchString(raw):
		return errors.New("remove the quotes or brackets around it: they have become part of the value")
	case secondHost.MatchString(raw):
		return errSemicolon
	case mayBeCutAtComma(raw):
		return fmt.Errorf("%w (in a password, write a comma as %%2C)", err)
	}
	return err
}

// mayBeCutAtComma reports whether raw may be half of a URL that was cut at a comma in its password.
func mayBeCutAtComma(raw string) bool {
	_, rest, hasScheme := strings.Cut(raw, "://")
	if strings.Contains(raw, "@") {
		return !hasScheme
	}
	rest, _, _ = strings.Cut(rest, "?")
	authority, _, _ := strings.Cut(rest, "/")
	_, err := hostPort(authority, defaultPort)
	// The colon is not that of a port. With a comma, it was not cut at one.
	return err != nil && strings.Contains(authority, ":") && !strings.Contains(authority, ",")
}
