package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
)

// event is a line of go test -json.
type event struct {
	Action, Package, Test, Output string
	// FailedBuild names the ImportPath whose output has the compiler's errors.
	ImportPath, FailedBuild string
}

// source is a test, or a package outside its tests if test is empty.
type source struct{ pkg, test string }

// failure is a test or package that has failed, with all that it has printed.
type failure struct {
	source
	output string
}

// follower keeps the output of everything that has begun and has not passed.
type follower struct {
	out      io.Writer
	order    []source
	outputs  map[source]*strings.Builder
	failures []failure
}

// follow prints the result of each package as it arrives, and the whole output of what has failed.
func follow(out io.Writer, events io.Reader) ([]failure, error) {
	f := follower{out: out, outputs: map[source]*strings.Builder{}}
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if err == io.EOF {
			return f.failures, nil
		}
		if err != nil {
			return f.failures, err
		}
		var e event
		if json.Unmarshal(line, &e) != nil {
			fmt.Fprintf(out, "%s", line)
			continue
		}
		f.handle(e)
	}
}

func (f *follower) handle(e event) {
	from := source{e.Package, e.Test}
	switch {
	case e.Action == "build-output":
		f.record(source{pkg: e.ImportPath}, e.Output)
	case e.Action == "output" && e.Test == "" && strings.HasPrefix(e.Output, "ok "):
		fmt.Fprint(f.out, e.Output)
	case e.Action == "output":
		f.record(from, e.Output)
	case e.Action == "pass", e.Action == "skip":
		delete(f.outputs, from)
	case e.Action == "fail" && e.FailedBuild != "":
		f.fail(source{pkg: e.Package}, f.outputs[source{pkg: e.FailedBuild}].String())
	case e.Action == "fail" && e.Test == "":
		f.failPackage(e.Package)
	}
}

func (f *follower) record(from source, text string) {
	if f.outputs[from] == nil {
		f.outputs[from] = new(strings.Builder)
		f.order = append(f.order, from)
	}
	if !strings.HasPrefix(text, "=== ") { // go test -v marks each switch between tests
		f.outputs[from].WriteString(text)
	}
}

// failPackage reports the tests that have failed or crashed, but not those that a crash has merely interrupted. It
// reports the package itself if no test is to blame, for example after a leak of goroutines.
func (f *follower) failPackage(pkg string) {
	var tests []failure
	for _, from := range f.order {
		if text := f.outputs[from]; from.pkg == pkg && from.test != "" && text != nil {
			tests = append(tests, failure{from, text.String()})
			delete(f.outputs, from)
		}
	}
	before := len(f.failures)
	for _, t := range tests {
		hasFailedSubtest := slices.ContainsFunc(tests, func(sub failure) bool { return strings.HasPrefix(sub.test, t.test+"/") })
		failedItself := strings.Contains(t.output, "--- FAIL") && (!hasFailedSubtest || len(cause(t.output)) > 0)
		if failedItself || crash.MatchString(t.output) {
			f.fail(t.source, t.output)
		}
	}
	if own := f.outputs[source{pkg: pkg}].String(); len(f.failures) == before || crash.MatchString(own) {
		f.fail(source{pkg: pkg}, own)
	}
}

func (f *follower) fail(from source, output string) {
	fmt.Fprintf(f.out, "%sFAIL\t%s\n", output, strings.TrimSpace(from.pkg+" "+from.test))
	f.failures = append(f.failures, failure{from, output})
}
