package store

import (
	"errors"
	"strings"
)

// List is a list of URLs, or one string with commas between them, or PostgreSQL's keywords.
type List []string

// Parse sets l to the nodes that s names.
func (l *List) Parse(s string) error {
	if areKeywords(s) {
		*l = List{s}
		return nil
	}
	var urls []string
	for url := range strings.SplitSeq(s, ",") {
		if url = strings.TrimSpace(url); url == "" {
			return errors.New("an empty URL between commas") // the list itself may hold passwords
		}
		urls = append(urls, url)
	}
	*l = Rejoin(urls)
	return nil
}

// Rejoin puts the URLs together again that were split at commas of their own.
func Rejoin(pieces []string) (urls []string) {
	for _, piece := range pieces {
		if last := len(urls) - 1; last >= 0 && Scheme(piece) == "" && goesOn(urls[last], piece) {
			urls[last] += "," + piece
		} else {
			urls = append(urls, piece)
		}
	}
	return urls
}

// goesOn reports whether piece, which follows url and a comma and has no scheme, is part of url.
func goesOn(url, piece string) bool {
	if areKeywords(url) {
		return !areKeywords(piece)
	}
	if Of(url) != nil {
		// A host that was taken for part of the path would lock elsewhere.
		return !endsInPath(url)
	}
	// The rest of a password must not become a node, whose name is printed. Package redisnode
	// refuses a comma that is in the wrong place.
	return manyHostsScheme.MatchString(Scheme(url)) || endsInPassword.MatchString(url)
}

func endsInPath(url string) bool { return strings.Count(url, "/") > 2 && !strings.Contains(url, "?") }
