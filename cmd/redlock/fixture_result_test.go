//go:build linux

package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// result is the exit code and output of a finished redlock.
type result struct {
	// call tells in a failure message which redlock it was.
	call           string
	code           int
	stdout, stderr string
}

// resultOf waits for p to end.
func resultOf(p *process) result {
	code := p.Wait()
	return result{describeCall(p.Cmd.Args[1:]), code, p.Rest(), p.Stderr.String()}
}

// describeCall clips each argument, because some tests pass very long ones.
func describeCall(args []string) string { return fmt.Sprintf("redlock %.100q", args) }

// given adds to failure messages what the arguments do not tell, such as the case of a table.
func (r result) given(circumstances string) result {
	r.call = circumstances + ": " + r.call
	return r
}

// anyCode stands for an exit code that does not matter. It is not -1, because that means death by a signal.
const anyCode = -2

// check fails the test unless r has the exit code and meets all expectations. It says which of them did not hold,
// and then prints the output:
//
//	run(t, "status").check(t, 69, onStdout.has("quarantined"), onStderr.lacks("redlock init"))
func (r result) check(t *testing.T, code int, wants ...expectation) (ok bool) {
	t.Helper()
	var unmet []string
	if code != anyCode && r.code != code {
		unmet = append(unmet, fmt.Sprintf("the exit code is %d, want %d", r.code, code))
	}
	for _, want := range wants {
		if met, complaint := want(r); !met {
			unmet = append(unmet, complaint)
		}
	}
	if len(unmet) > 0 {
		t.Errorf("%s:\n  %s\nexit code: %d\nstdout:\n%s\nstderr:\n%s", r.call, strings.Join(unmet, "\n  "), r.code, r.stdout, r.stderr)
	}
	return len(unmet) == 0
}

// require is check, but a failure ends the test.
func (r result) require(t *testing.T, code int, wants ...expectation) {
	t.Helper()
	if !r.check(t, code, wants...) {
		t.FailNow()
	}
}

// mustSucceed requires the exit code 0.
func (r result) mustSucceed(t *testing.T, wants ...expectation) {
	t.Helper()
	r.require(t, 0, wants...)
}

// want requires an exit code and exactly this standard output.
func (r result) want(t *testing.T, code int, stdout string) {
	t.Helper()
	r.require(t, code, onStdout.is(stdout))
}

// expectation reports whether the output is as wanted, and what to say if it is not.
type expectation func(result) (met bool, complaint string)

// stream is the part of the output that an expectation is about.
type stream string

const (
	onStdout stream = "stdout"
	onStderr stream = "stderr"
	onEither stream = "the output" // stdout followed by stderr
)

func (s stream) of(r result) string {
	switch s {
	case onStdout:
		return r.stdout
	case onStderr:
		return r.stderr
	}
	return r.stdout + r.stderr
}

func (s stream) is(text string) expectation {
	return func(r result) (bool, string) {
		return s.of(r) == text, fmt.Sprintf("%s is %q, want %q", s, s.of(r), text)
	}
}

func (s stream) has(text string) expectation {
	return func(r result) (bool, string) {
		return strings.Contains(s.of(r), text), fmt.Sprintf("%s should contain %q", s, text)
	}
}

func (s stream) lacks(text string) expectation {
	return func(r result) (bool, string) {
		return !strings.Contains(s.of(r), text), fmt.Sprintf("%s should not contain %q", s, text)
	}
}

// hasIf requires text if wanted is true, and forbids it otherwise.
func (s stream) hasIf(wanted bool, text string) expectation {
	if wanted {
		return s.has(text)
	}
	return s.lacks(text)
}

func (s stream) hasTimes(n int, text string) expectation {
	return func(r result) (bool, string) {
		got := strings.Count(s.of(r), text)
		return got == n, fmt.Sprintf("%s contains %q %d times, want %d", s, text, got, n)
	}
}

func (s stream) matches(pattern *regexp.Regexp) expectation {
	return func(r result) (bool, string) {
		return pattern.MatchString(s.of(r)), fmt.Sprintf("%s should match %#q", s, pattern)
	}
}
