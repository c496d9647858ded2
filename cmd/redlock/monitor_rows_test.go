//go:build linux

package main

import (
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"

	"example.com/redlock/internal/testkit/await"
)

// checkRows takes each kind of lock that all stores support, and checks what the monitor shows.
func (m monitorProcess) checkRows(s testStore) {
	t := m.t
	t.Helper()
	wait := func(owner string, args ...string) *process {
		return s.start(t, slices.Concat([]string{"run", "--owner", owner}, args, []string{"true"})...)
	}
	_, token := s.hold(t, "deploy")
	_, slot0 := s.hold(t, "--slots", "2", "import")
	_, slot1 := s.hold(t, "--slots", "2", "--owner", "bob", "import")
	wait("cy", "--slots", "2", "import")
	wait("bob", "deploy").AwaitStderr("waiting")
	wait("cy", "--shared", "deploy")
	s.hold(t, "--shared", "catalogue")
	s.hold(t, "--shared", "--owner", "bob", "catalogue")
	for _, name := range []string{"pr#12", "pr#13"} {
		s.hold(t, name)
		wait("ci", name)
	}

	const age, ttl = `(at least )?\d+[sm]`, `( \d+s of TTL left)?`
	m.awaitRows(
		fmt.Sprintf(`deploy ann token %[1]d %[2]s ago held%[3]s bob, for %[2]s cy, shared, for %[2]s`, token, age, ttl),
		fmt.Sprintf(`import ann import#0 , for %[1]s token %[2]d bob import#1 , for %[1]s token %[3]d %[1]s ago 2 slots taken cy, for %[1]s`, age, slot0, slot1),
		fmt.Sprintf(`pr#12 ann token \d+ %[1]s ago held%[2]s ci, for %[1]s`, age, ttl),
		fmt.Sprintf(`pr#13 ann token \d+ %[1]s ago held%[2]s ci, for %[1]s`, age, ttl),
		fmt.Sprintf(`catalogue 2 readers ann bob (unknown|%s ago) shared%s none`, age, ttl),
	)
	m.await("", "5 locks · 5 waiting", "Held longest: ")
	m.await("metrics", "redlock_store_available 1\n", "redlock_store_waiters 5\n", `{state="held"} 5`+"\n", `{state="shared"} 1`+"\n")
}

// checkOutage follows checkRows, once the store is down.
func (m monitorProcess) checkOutage() {
	m.t.Helper()
	m.await("", "No lock can be acquired.", `class="card bad"`, "This list is stale", "<bdi>deploy</bdi>", "2 slots taken")
	m.await("metrics", "redlock_store_available 0\n")
}

var tableRow = regexp.MustCompile(`(?s)<tr data-key.*?</tr>`)

// awaitRows waits until the text of each row matches its pattern. A space separates the texts of two elements.
func (m monitorProcess) awaitRows(patterns ...string) {
	m.t.Helper()
	want := regexp.MustCompile("^" + strings.Join(patterns, "\n") + "$")
	var got string
	defer func() {
		if !want.MatchString(got) {
			m.t.Logf("the rows were:\n%s", got)
		}
	}()
	await.True(m.t, patience, "the rows match\n"+want.String(), func() bool {
		var rows []string
		for _, row := range tableRow.FindAllString(m.get(""), -1) {
			rows = append(rows, strings.Join(strings.Fields(html.UnescapeString(htmlTag.ReplaceAllString(row, " "))), " "))
		}
		got = strings.Join(rows, "\n")
		return want.MatchString(got)
	})
}
