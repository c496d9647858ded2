package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/backend"
)

// hearLimit is how long the doctor waits for a notification.
const hearLimit = 3 * time.Second

func (s *store) Doctor(ctx context.Context) (findings []backend.Finding, err error) {
	f, err := s.examine(ctx)
	if err != nil {
		findings = []backend.Finding{s.diagnose(err)}
	} else {
		findings = []backend.Finding{
			well("reachable", "PostgreSQL "+f.Version),
			well("table", s.schema.expand("@.leases exists")),
			f.catalog.checkRevision(), f.catalog.checkRights(s.schema),
			well("role", "the server takes writes"),
			f.checkPersistence(), f.checkStandbys(), s.checkNotifications(ctx),
		}
	}
	for i := range findings {
		findings[i].Node = s.name
	}
	return findings, err
}

func well(check, text string) backend.Finding {
	return backend.Finding{Check: check, Severity: backend.SeverityOK, Text: text}
}

func warning(check, text, remedy string) backend.Finding {
	return backend.Finding{Check: check, Severity: backend.SeverityWarning, Text: text, Remedy: remedy}
}

// diagnose says why nothing can be locked.
func (s *store) diagnose(err error) backend.Finding {
	f := backend.Finding{Severity: backend.SeverityFailure, Text: err.Error(), Err: err}
	switch {
	case errors.Is(err, errNoSchema):
		f.Check, f.Remedy = "table", "run: redlock init"
	case errors.Is(err, errTooOld):
		f.Check, f.Remedy = "schema", "install a later version of Redlock"
	case errors.Is(err, errReadOnly):
		f.Check, f.Remedy = "role", "name the primary in the URL, or all hosts"
	case errors.Is(err, errSeparate):
		f.Check, f.Remedy = "hosts", "name only one primary and its standbys in the URL"
	case errors.Is(err, backend.ErrNotPermitted):
		f.Check = "permissions"
		f.Remedy = s.schema.expand("check user and password; grant USAGE on the schema @, " +
			"SELECT, INSERT, UPDATE, DELETE on its tables, and EXECUTE on its functions")
	default:
		f.Check, f.Remedy = "reachable", "check the URL, and that the server runs"
	}
	return f
}

func (c catalog) checkRevision() backend.Finding {
	install := "run: redlock init (locks may be held meanwhile)"
	if !c.mayInstall() {
		install = "as a user who owns the functions and may create in their schema, " + install
	}
	text := fmt.Sprintf("revision %d", c.revision())
	f := backend.Finding{Check: "schema", Severity: backend.SeverityHint}
	switch altered := c.altered(); {
	case len(altered) > 0:
		return warning("schema", "functions differ from those of "+text+", so locks may not exclude: "+strings.Join(altered, ", "), install)
	case c.revision() < revision:
		f.Text, f.Remedy = text+" works; "+upgradeBrings, install
	case c.revision() > revision:
		f.Text = fmt.Sprintf("%s is later than this client's %d, so its functions were not compared", text, revision)
	default:
		return well("schema", text)
	}
	return f
}

func (c catalog) checkRights(s schema) backend.Finding {
	if denied := c.denied(); len(denied) > 0 {
		return warning("permissions", "locks work, but the user lacks EXECUTE on "+strings.Join(denied, ", "),
			s.expand("grant EXECUTE on all functions in the schema @"))
	}
	return well("permissions", "the user may read and write the tables, and execute the functions")
}

func (f facts) checkPersistence() backend.Finding {
	if !f.Fsync {
		return warning("persistence", "fsync is off: a power cut may lose leases whose holders still act", "set fsync = on")
	}
	return well("persistence", "fsync is on; synchronous_commit is "+f.Commit+", and grants always wait for the disk")
}

func (f facts) checkStandbys() backend.Finding {
	switch {
	case f.Synchronous != "":
		return well("standbys", "grants wait for "+f.Synchronous+": promote only a standby that was synchronous")
	case f.Standbys > 0:
		return warning("standbys", fmt.Sprintf("%d asynchronous: a promotion may lose leases whose holders still act", f.Standbys),
			"set synchronous_standby_names, or wait for the longest TTL before a promotion, or check tokens at the resource")
	}
	return well("standbys", "none is connected")
}

func (s *store) checkNotifications(ctx context.Context) backend.Finding {
	err := s.listener.check(ctx, hearLimit)
	if err == nil {
		return well("notifications", "they arrive")
	}
	f := warning("notifications", fmt.Sprintf("none arrive, so waiters poll: %v", classify(err)),
		"for a faster hand-over, give the URL a parameter listen, with a direct URL of the same database")
	if !s.listener.second { // nobody has asked for them
		f.Severity = backend.SeverityHint
	}
	return f
}
