package redisurl

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// These match a list of URLs that uses semicolons, quotes or brackets instead of plain commas.
var (
	secondURL  = lazyRegexp(`(?i);(` + schemePattern() + `)://`)
	secondHost = lazyRegexp(`^[^?]*;[^@]*$|;[\w.-]*:\d+$`)
	enclosed   = lazyRegexp(`^\[?["'“‘]|^\[[\w+-]+://`)
)

// schemePattern returns a regular expression that matches any of urlSchemes. It also accepts Lettuce's
// "-sentinel" for every "+sentinel", because such a scheme is unlikely to be part of a password.
func schemePattern() string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(urlSchemes)) {
		names = append(names, regexp.QuoteMeta(name))
	}
	return strings.ReplaceAll(strings.Join(names, "|"), `\+sentinel`, `[+-]sentinel`)
}

var errSemicolon = errors.New("it contains a semicolon: separate URLs with commas")

// explainList returns a better error than err if raw seems to come from a badly written list of URLs.
func explainList(raw string, err error) error {
	switch {
	case enclosed().MatchString(raw):
		return errors.New("remove the quotes or brackets around it: they have become part of the value")
	case secondHost().MatchString(raw):
		return errSemicolon
	case mayBeCutAtComma(raw) && !strings.Contains(raw, "@"):
		return fmt.Errorf("%w; if the colon begins a password, add @host after it (in a password, write a comma as %%2C)", err)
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
	// A colon without a valid port may start a password. Text that still has a comma was not cut at one.
	return err != nil && strings.Contains(authority, ":") && !strings.Contains(authority, ",")
}
