package postgres

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// revision is the revision of schema.sql. The first schema had no revision number, and counts as 0.
const revision = 5

// indexedRevision is the first revision that has the index leases_by_place.
const indexedRevision = 2

var (
	definition   = regexp.MustCompile(`(?s)CREATE OR REPLACE FUNCTION @\.(\w+)\(.*?\$\$(.*?)\$\$`)
	revisionMark = regexp.MustCompile(`'revision', *([0-9]+)`)
	comment      = regexp.MustCompile(`--.*`)
)

// bodies returns the normalised body of each function that every schema of this revision has, by name.
var bodies = sync.OnceValue(func() map[string]string {
	found := make(map[string]string)
	for _, match := range definition.FindAllStringSubmatch(schemaSQL, -1) {
		found[match[1]] = normalise(match[2])
	}
	return found
})

// normalise removes the comments and extra whitespace from a function's body, because migration tools may change them.
func normalise(body string) string {
	return strings.Join(strings.Fields(comment.ReplaceAllString(body, "")), " ")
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
	return slices.DeleteFunc(c, func(f function) bool { return bodies()[f.Name] == "" }), err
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
	return c.revision() <= revision && len(c.names(func(function) bool { return true })) < len(bodies())
}

// altered returns the functions whose bodies differ from those in schema.sql. It returns none for another revision.
func (c catalog) altered() []string {
	if c.revision() != revision {
		return nil
	}
	return c.names(func(f function) bool { return normalise(f.Body) != bodies()[f.Name] })
}

// outdated reports whether there are functions which schema.sql would change.
func (c catalog) outdated() bool {
	return c.earlier() || len(c.altered()) > 0
}

// earlier reports whether the functions are those of an earlier revision.
func (c catalog) earlier() bool { return len(c) > 0 && c.revision() < revision }

func (c catalog) denied() []string { return c.names(func(f function) bool { return !f.Executable }) }

func (c catalog) mayInstall() bool {
	return !slices.ContainsFunc(c, func(f function) bool { return !f.Replaceable })
}
