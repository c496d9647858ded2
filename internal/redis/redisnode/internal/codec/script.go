package codec

import (
	"crypto/fips140"
	"crypto/sha1"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
)

// script is a Lua script and the name by which servers know it.
type script struct{ source, sha string }

var (
	// operations carries out everything in a call that is not a plain command.
	operations = lazyScript("constants", "call", "releases", "clock", "trace", "extensions", "handover", "name", "traces",
		"lease", "queue", "dispute", "operations", "counting", "reclaim", "kept", "tidy", "dispatch")

	stateScript   = lazyScript("constants", "clock", "state")
	swapScript    = lazyScript("swap")
	waitersScript = lazyScript("constants", "clock", "waiters")
	peekScript    = lazyScript("constants", "peek")
	leasesScript  = lazyScript("constants", "leases")
	recordsScript = lazyScript("constants", "clock", "records")
)

// dragonflyFlags lets a script on Dragonfly use keys that are not among its arguments. Other servers
// read it as a comment. It shares the first line, which is empty, so that line numbers stay right.
const dragonflyFlags = "--!df flags=allow-undeclared-keys"

// lazyScript assembles a script on first use, because programs that use another store link this package too.
func lazyScript(names ...string) func() *script {
	return sync.OnceValue(func() *script { return newScript(names...) })
}

// newScript joins the named files into one script: see assembler.
func newScript(names ...string) *script {
	s := &script{source: dragonflyFlags + assemble(names...).text.String()}
	// The digest is a name and protects nothing, so FIPS 140 does not apply to it.
	fips140.WithoutEnforcement(func() { s.sha = fmt.Sprintf("%x", sha1.Sum([]byte(s.source))) })
	return s
}

// EvalMode is how a server is asked to run a script. The modes are tried in this order.
type EvalMode int

const (
	EvalBySHA        EvalMode = iota // EVALSHA
	EvalAfterLoad                    // SCRIPT LOAD, followed by EVALSHA
	EvalBySource                     // EVAL, this time
	EvalOnlyBySource                 // EVAL, because the other commands are refused
)

// Next returns the mode to try after the errors of SCRIPT LOAD and of the script. It reports
// false if the script may have run, or if no mode is left.
func (m EvalMode) Next(loadErr, runErr error) (EvalMode, bool) {
	if runErr == nil || m >= EvalBySource {
		return m, false
	}
	if rediserr.IsCommandUnavailable(runErr) {
		return EvalOnlyBySource, true
	}
	if !rediserr.IsNoScript(runErr) {
		return m, false
	}
	if loadErr != nil && rediserr.IsCommandUnavailable(loadErr) {
		return EvalOnlyBySource, true
	}
	return m + 1, true
}

// command returns the first two words of the command that runs s.
func (s *script) command(mode EvalMode) (verb, name string) {
	if mode >= EvalBySource {
		return "EVAL", s.source
	}
	return "EVALSHA", s.sha
}

func (s *script) load() []string { return []string{"SCRIPT", "LOAD", s.source} }

// Eval is a script with its keys and arguments.
type Eval struct {
	script *script
	words  []string // the number of keys, the keys and the arguments
}

func (s *script) eval(keys []string, args ...string) Eval {
	return Eval{s, slices.Concat([]string{strconv.Itoa(len(keys))}, keys, args)}
}

// Command returns the EVAL or EVALSHA command that runs the script.
func (e Eval) Command(mode EvalMode) []string {
	verb, name := e.script.command(mode)
	return append([]string{verb, name}, e.words...)
}

// Load returns the command that adds the script to the server's cache.
func (e Eval) Load() []string { return e.script.load() }
