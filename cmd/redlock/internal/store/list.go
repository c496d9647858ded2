package store

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"example.com/redlock/cmd/redlock/internal/exit"
)

// List has the addresses of the nodes. An address is a URL, a host and port, or PostgreSQL's keywords.
type List []string

// Parse sets l to the addresses in s, which are separated by commas.
func (l *List) Parse(s string) error {
	if areKeywords(s) {
		*l = List{s}
		return nil
	}
	var pieces []string
	for piece := range strings.SplitSeq(s, ",") {
		piece = strings.TrimSpace(piece)
		if piece == "" {
			return errors.New("an empty URL between commas") // the list itself may hold passwords
		}
		pieces = append(pieces, piece)
	}
	*l = Rejoin(pieces)
	return nil
}

// Check returns an error unless l has only Redis nodes, or just one URL of another store.
func (l List) Check() error {
	kind := Of(l...)
	if kind == Redis || len(l) == 1 {
		return nil
	}
	if slices.ContainsFunc(l, func(url string) bool { return Scheme(url) != "" && Of(url) != kind }) {
		return exit.Configf("the nodes mix %s with another kind of store: use only one kind", kind)
	}
	return exit.Configf("%s takes one URL, with all hosts before the path: %s://host1:port,host2:port", kind, kinds[kind].schemes[0])
}

// Rejoin reassembles addresses that contain commas, after a list was split at every comma.
func Rejoin(pieces []string) (urls []string) {
	for _, piece := range pieces {
		last := len(urls) - 1
		if last >= 0 && Scheme(piece) == "" && continues(urls[last], piece) {
			urls[last] += "," + piece
		} else {
			urls = append(urls, piece)
		}
	}
	return urls
}

var (
	manyHostsScheme = regexp.MustCompile(`[+-](sentinel|cluster)$`)
	// An @ ends the credentials and a host follows it, but not in the URL of a socket.
	endsInPassword = regexp.MustCompile(passwordName + `[^&@]*$|^unix:///.*` + passwordName + `[^&]*$`)
)

// continues reports whether piece is part of url. It follows url and a comma, and has no scheme.
func continues(url, piece string) bool {
	if areKeywords(url) {
		return !areKeywords(piece)
	}
	if Of(url) != Redis {
		// Mistaking a host for part of the path would select different locks.
		return !endsInPath(url)
	}
	// The rest of a password must not become a node, whose name is printed. Package redisnode
	// refuses a comma that is in the wrong place.
	return manyHostsScheme.MatchString(Scheme(url)) || endsInPassword.MatchString(url)
}

func endsInPath(url string) bool { return strings.Count(url, "/") > 2 && !strings.Contains(url, "?") }
