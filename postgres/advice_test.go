//go:build linux

package postgres

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
	"example.com/redlock/backend"
)

// finding returns Doctor's finding for check, which must have a remedy that its text does not repeat.
func (s setup) finding(check string) backend.Finding {
	s.Helper()
	findings, _ := s.open().Doctor(s.Context()) // a failure is among the findings
	i := slices.IndexFunc(findings, func(f backend.Finding) bool { return f.Check == check })
	if i < 0 || findings[i].Remedy == "" || strings.Contains(findings[i].Text, findings[i].Remedy) || strings.Contains(findings[i].Text, "run: ") {
		s.Fatalf("Doctor = %+v, want the check %q with a remedy that its text does not repeat", findings, check)
	}
	return findings[i]
}

// follow runs the SQL that advice ends with, exactly as it is printed, and returns it.
func (s setup) follow(advice string) string {
	s.Helper()
	_, statements, found := strings.Cut(advice, "run: ")
	if !found {
		s.Fatalf("got the advice %q, want one that ends with SQL to run", advice)
	}
	conn := s.connect()
	defer hangUp(conn)
	if _, err := conn.Exec(s.Context(), statements); err != nil {
		s.Fatalf("%s: %v; want the advice to run as printed", statements, err)
	}
	return statements
}

// newApplication creates a role whose name needs quotes, and a table of its own. It returns the role's name for SQL,
// a setup that logs in with it, and a check that the application can still use its table.
func (s setup) newApplication() (role string, app setup, works func()) {
	name := `Shop "` + rand.Text() + `"@example.com`
	role = pgx.Identifier{name}.Sanitize()
	orders := "orders_" + rand.Text()
	s.follow(fmt.Sprintf("run: CREATE USER %s; CREATE TABLE %s (id integer); GRANT SELECT, INSERT ON %[2]s TO %[1]s", role, orders))
	app = s.as(url.User(name).String())
	return role, app, func() {
		s.Helper()
		app.sql("INSERT INTO " + orders + " SELECT count(*) FROM " + orders)
	}
}

func TestAdvisedSchemaLetsTheUserRunInit(t *testing.T) {
	s := blankSetup(t)
	_, app, works := s.newApplication()
	_, err := app.open().Init(t.Context(), nil)
	s.want(err, redlock.ErrNotPermitted)
	s.follow(err.Error())
	app.initialize()
	app.cycle(0)
	works()
}

func TestInitDoesNotAdviseCreatingASchemaThatExists(t *testing.T) {
	s := newSetup(t)
	s.sql("DROP FUNCTION @.list")
	_, err := s.as(s.newUser()).open().Init(t.Context(), nil)
	if s.want(err, redlock.ErrNotPermitted); !strings.HasSuffix(err.Error(), installer) {
		t.Errorf("Init = %v, want an error that asks for %s", err, installer)
	}
}

func TestDoctorAdvisesOnlyTheMissingGrants(t *testing.T) {
	s := newSetup(t)
	role, app, works := s.newApplication()
	s.sql("REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA @ FROM PUBLIC")
	holder := s.takeNamed("other", redlock.Exclusive)
	schema := schemaOf(s.options.Namespace)
	s.follow(app.finding("permissions").Remedy)
	app.finds("permissions", backend.SeverityOK)
	for _, rights := range []string{"USAGE ON SCHEMA @", "DELETE, UPDATE ON @.leases, @.counters", "EXECUTE ON FUNCTION @.wake", "EXECUTE ON FUNCTION @.break"} {
		s.follow("run: REVOKE " + schema.expand(rights) + " FROM " + role)
		want, _, _ := strings.Cut("GRANT "+rights, " ON ")
		if got := s.follow(app.finding("permissions").Remedy); !strings.HasPrefix(got, want+" ON ") || strings.Count(got, "GRANT") != 1 {
			t.Errorf("without %s, the advice is %q, want only %s", rights, got, want)
		}
		app.finds("permissions", backend.SeverityOK)
	}
	app.cycle(0)
	works()
	s.must(holder.Extend(t.Context()))
}

// Package driver appends the user's settings to a text that ends with the command.
func TestAdviceToRunInitEndsWithTheCommand(t *testing.T) {
	wantInit := func(advice, before string) {
		t.Helper()
		if !regexp.MustCompile(`run: redlock init --namespace \S+$`).MatchString(advice) || !strings.Contains(advice, before) {
			t.Errorf("got the advice %q, want one that says %q and ends with the command", advice, before)
		}
	}
	s := blankSetup(t)
	const condition = "if the database and the namespace are right"
	_, err := s.open().TryAcquire(t.Context(), "job", nil)
	wantInit(fmt.Sprint(err), condition)
	wantInit(s.finding("table").Remedy, condition)

	s.initialize()
	s.sql("DROP INDEX @.leases_by_place")
	wantInit(s.finding("schema").Remedy, "index")
	wantInit(s.as(s.newUser()).finding("schema").Remedy, installer)
}

func TestDoctorDoesNotDoubtThatAServerRunsIfItAnswers(t *testing.T) {
	s := newSetup(t)
	role := s.newUser()
	s.sql("ALTER USER " + role + " CONNECTION LIMIT 0")
	for want, client := range map[string]setup{"limit": s.as(role), "name of the database": s.at(server.URL("mistyped"))} {
		if f := client.finding("reachable"); !strings.Contains(f.Remedy, want) || strings.Contains(f.Remedy, "running") {
			t.Errorf("the remedy for %q is %q, want one about the %s", f.Text, f.Remedy, want)
		}
	}
}
