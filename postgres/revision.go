package postgres

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// revision is the revision of schema.sql. The first schema had no revision number, and counts as 0.
const revision = 3

// indexedRevision is the first revision that has the index leases_by_place.
const indexedRevision = 2

// formerRevisions says how each earlier revision differs from the next.
var formerRevisions = [revision]struct {
	// drawback is the limitation that Doctor reports for this revision.
	drawback string
	// digests holds this revision's digests of the functions that the next revision changed.
	digests map[string]string
}{
	0: {
		drawback: "waiters cannot end a holder that is frozen in Transact, and earlier clients may miss a cancelled wait for a standby",
		digests: map[string]string{
			"acquire": "e286ee19ac935b23",
			"enter":   "4920b941f30cf10c",
			"facts":   "ee6f1214ac6915be",
			"pin":     "94f31218aaf53446",
		},
	},
	1: {
		drawback: "long queues and lists are slow, and an earlier client that is frozen in Transact may keep its lock far beyond the TTL",
		digests: map[string]string{
			"acquire": "4f0bee5580c22090",
			"enter":   "3cd82c4facdb3a2f",
			"facts":   "c202f545026d4905",
			"holder":  "53781da5b5577f02",
			"inspect": "8794f43f3797e2f5",
			"line":    "22426c7e23beff3f",
			"list":    "64ac5e5629a5a135",
			"pin":     "22a97a0affc5ac43",
			"reap":    "d1678be218b31a13",
			"release": "977ec714d74b9ea5",
		},
	},
	2: {
		drawback: "a lock with waiters cannot be released while the server's NOTIFY queue is full",
		digests: map[string]string{
			"facts": "7b95c2f4319b7c2c",
			"wake":  "6c18a72d8b27275e",
		},
	},
}

// digestIn returns the digest that a function has in revision n, which must not be later than this client's.
func digestIn(n int, name string) string {
	for _, r := range formerRevisions[n:] {
		if former, changed := r.digests[name]; changed {
			return former
		}
	}
	return digests()[name]
}

// drawbacksOf says what an upgrade from the earlier revision n would fix.
func drawbacksOf(n int) string {
	var all []string
	for _, r := range formerRevisions[n:] {
		all = append(all, r.drawback)
	}
	return strings.Join(all, "; ")
}

var (
	definition   = regexp.MustCompile(`(?s)CREATE OR REPLACE FUNCTION @\.(\w+)\(.*?\$\$(.*?)\$\$`)
	revisionMark = regexp.MustCompile(`'revision', *([0-9]+)`)
	comment      = regexp.MustCompile(`--.*`)
)

// digests returns the digest of each function in schema.sql, by name.
var digests = sync.OnceValue(func() map[string]string {
	found := make(map[string]string)
	for _, match := range definition.FindAllStringSubmatch(schemaSQL, -1) {
		found[match[1]] = digest(match[2])
	}
	return found
})

// digest hashes a function's body. It ignores comments and whitespace, which migration tools may change.
func digest(body string) string {
	words := strings.Fields(comment.ReplaceAllString(body, ""))
	sum := sha256.Sum256([]byte(strings.Join(words, " ")))
	return hex.EncodeToString(sum[:8])
}

// isRequired reports whether the named SQL function is needed to acquire, renew or release a lock.
func isRequired(name string) bool {
	return !slices.Contains([]string{"adopt", "break", "inspect", "keep", "list", "pin"}, name)
}

// function describes one of Redlock's SQL functions as it is installed in the database.
type function struct {
	// Body has an @ in place of the schema.
	Name, Body string
	// Executable and Replaceable say whether the current user may execute or replace the function.
	Executable, Replaceable bool
}

// catalog lists the installed functions, ordered by name.
type catalog []function

// catalogSQL reads only system catalogs, so it works even if the schema is missing or the user has no
// privileges on it.
const catalogSQL = `SELECT coalesce(json_agg(json_build_object('name', proname, 'body', replace(prosrc, '@', chr(64)),
  'executable', has_function_privilege(oid, 'EXECUTE'),
  'replaceable', pg_has_role(proowner, 'USAGE') AND has_schema_privilege(pronamespace, 'CREATE')) ORDER BY proname), '[]')
FROM pg_proc WHERE pronamespace = to_regnamespace('@')`

func (s *store) readCatalog(ctx context.Context) (catalog, error) {
	var c catalog
	err := s.queryJSON(ctx, catalogSQL, &c)
	return slices.DeleteFunc(c, func(f function) bool { return digests()[f.Name] == "" }), err
}

// revision parses the installed revision from the source of the SQL function facts, as schema.sql does.
// Calling that function instead would fail if a table is missing.
func (c catalog) revision() int {
	latest := 0
	for _, f := range c {
		if mark := revisionMark.FindStringSubmatch(f.Body); f.Name == "facts" && mark != nil {
			n, _ := strconv.Atoi(mark[1]) // too many digits give the largest int
			latest = max(latest, n)
		}
	}
	return latest
}

// names returns the names of the functions that match, each once.
func (c catalog) names(match func(function) bool) (names []string) {
	for _, f := range c {
		if match(f) {
			names = append(names, f.Name)
		}
	}
	return slices.Compact(names)
}

// incomplete reports whether a function is missing. It returns false for a later revision, whose
// functions this client does not know.
func (c catalog) incomplete() bool {
	return c.revision() <= revision && len(c.names(func(function) bool { return true })) < len(digests())
}

// altered returns the functions whose bodies differ from those of the installed revision. It returns
// none for a revision that is later than this client's.
func (c catalog) altered() []string {
	found := c.revision()
	return c.names(func(f function) bool {
		return found <= revision && digest(f.Body) != digestIn(found, f.Name)
	})
}

// outdated reports whether there are functions which schema.sql would change.
func (c catalog) outdated() bool {
	beforeAcquire := len(c) > 0 && c.revision() < revision
	return beforeAcquire || len(c.altered()) > 0
}

func (c catalog) denied() []string { return c.names(func(f function) bool { return !f.Executable }) }

func (c catalog) mayInstall() bool {
	return !slices.ContainsFunc(c, func(f function) bool { return !f.Replaceable })
}
