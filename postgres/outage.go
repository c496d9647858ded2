package postgres

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// outage wraps a temporary error, after which the request may be retried.
type outage struct{ error }

func (o outage) Unwrap() error { return o.error }

// pgx has no types for the parts of a failed connection, so these patterns match its text. Any other text stays
// as it is.
var (
	// failureSeparator stands between the failures of two attempts.
	failureSeparator = regexp.MustCompile("(?:; )?failed to connect to `[^`]*`:\\s*|\\s*\\n\\s*|; ")
	// failureAtAddress captures the address and the cause of one failed attempt.
	failureAtAddress = regexp.MustCompile(`^(\S+:\d+|/\S+)(?: \(\S+\))?: (?:\w+ error: timeout: |dial error: (?:dial \w+ \S+ (?:connect: )?)?)?(.*)$`)
	// connect2Failure captures the address and the cause of a failed dial by pgx.Connect2.
	connect2Failure = regexp.MustCompile(`^connect (\S+)(?: \S+)? \(dial\): (?:dial error: )?(?:dial \w+ \S+ (?:connect: )?)?(.*)$`)
	// failedLookup captures the host name and the cause of a failed DNS lookup.
	failedLookup = regexp.MustCompile(`^lookup (\S+)(?: on \S+)?: (.*)$`)
)

// Error gives each cause once, on one line. pgx writes a line for each address, and another for its attempt without TLS.
func (o outage) Error() string {
	var causes []string
	addresses := make(map[string][]string)
	for _, failure := range failureSeparator.Split(o.error.Error(), -1) {
		address, cause := splitFailure(failure)
		if address != "" && !slices.Contains(addresses[cause], address) {
			addresses[cause] = append(addresses[cause], address)
		}
		if cause != "" && !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}
	for i, cause := range causes {
		switch at := addresses[cause]; {
		case len(at) > 2:
			causes[i] = fmt.Sprintf("%d hosts: %s", len(at), cause)
		case len(at) > 0:
			causes[i] = strings.Join(at, ", ") + ": " + cause
		}
	}
	return strings.Join(causes, "; ")
}

// splitFailure returns the address, if failure names one, and the cause of one attempt.
func splitFailure(failure string) (address, cause string) {
	failure = strings.Join(strings.Fields(failure), " ") // a server may quote a name that has a line break
	if parts := failedLookup.FindStringSubmatch(failure); parts != nil {
		return parts[1], "lookup: " + parts[2]
	}
	for _, form := range []*regexp.Regexp{failureAtAddress, connect2Failure} {
		if parts := form.FindStringSubmatch(failure); parts != nil {
			return parts[1], parts[2]
		}
	}
	return "", failure
}
