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
		// The report of a race goes to whichever test has printed last, and that test may pass.
		if output := f.outputs[from]; output != nil && !crash.MatchString(output.String()) {
			delete(f.outputs, from)
		}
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

// failPackage reports each test that has failed. All other output that is left belongs to the package as a whole, because
// go test cannot tell which of the running tests has crashed, exited or hung.
func (f *follower) failPackage(pkg string) {
	var failed []failure
	var rest strings.Builder
	for _, from := range f.order {
		if from.pkg != pkg || f.outputs[from] == nil {
			continue
		}
		if output := f.outputs[from].String(); from.test != "" && strings.Contains(output, "--- FAIL") {
			failed = append(failed, failure{from, output})
		} else {
			rest.WriteString(output)
		}
	}
	for _, t := range failed {
		hasFailedSubtest := slices.ContainsFunc(failed, func(sub failure) bool { return strings.HasPrefix(sub.test, t.test+"/") })
		if !hasFailedSubtest || len(cause(t.output)) > 0 {
			f.fail(t.source, t.output)
		}
	}
	if len(failed) == 0 || crash.MatchString(rest.String()) {
		f.fail(source{pkg: pkg}, rest.String())
	}
}

func (f *follower) fail(from source, output string) {
	fmt.Fprintf(f.out, "%sFAIL\t%s\n", output, strings.TrimSpace(from.pkg+" "+from.test))
	f.failures = append(f.failures, failure{from, output})
}
