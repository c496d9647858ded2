package redisnode

import (
	"context"
	"crypto/fips140"
	"crypto/sha1"
	"fmt"

	"example.com/redlock/redisnode/internal/rediserr"
)

// script is a Lua script and the name by which servers know it.
type script struct{ source, sha string }

// dragonflyFlags lets a script on Dragonfly use keys that are not among its arguments. Other servers
// read it as a comment. It shares the first line, which is empty, so that line numbers stay right.
const dragonflyFlags = "--!df flags=allow-undeclared-keys"

// newScript joins the named files to one script: see assembler.
func newScript(names ...string) *script {
	s := &script{source: dragonflyFlags + assemble(names...).text.String()}
	// The digest is a name and protects nothing, so FIPS 140 does not apply to it.
	fips140.WithoutEnforcement(func() { s.sha = fmt.Sprintf("%x", sha1.Sum([]byte(s.source))) })
	return s
}

// evalMode is how a server is asked to run a script. The modes are tried in this order.
type evalMode int

const (
	evalBySHA        evalMode = iota // EVALSHA
	evalAfterLoad                    // SCRIPT LOAD, and EVALSHA behind it
	evalBySource                     // EVAL, this time
	evalOnlyBySource                 // EVAL, because the other commands are refused
)

// next returns the mode to try after the errors of SCRIPT LOAD and of the script. It reports
// false if the script may have run, or if no mode is left.
func (m evalMode) next(loadErr, runErr error) (evalMode, bool) {
	if runErr == nil || m >= evalBySource {
		return m, false
	}
	if rediserr.IsForbidden(runErr) {
		return evalOnlyBySource, true
	}
	if !rediserr.IsNoScript(runErr) {
		return m, false
	}
	if loadErr != nil && rediserr.IsForbidden(loadErr) {
		return evalOnlyBySource, true
	}
	return m + 1, true
}

// command returns the first two words of the command that runs s.
func (s *script) command(mode evalMode) (verb, name string) {
	if mode >= evalBySource {
		return "EVAL", s.source
	}
	return "EVALSHA", s.sha
}

func (s *script) load() []string { return []string{"SCRIPT", "LOAD", s.source} }

// firstEvalMode returns the mode to try first.
func (n *Node) firstEvalMode() evalMode {
	if n.evalOnly.Load() {
		return evalOnlyBySource
	}
	return evalBySHA
}

// noteEvalMode records that a script has run in this mode.
func (n *Node) noteEvalMode(mode evalMode) {
	if mode == evalOnlyBySource {
		n.evalOnly.Store(true)
	}
}

// runScript runs s with args. It fills in the first two of args, which the caller leaves free.
func (n *Node) runScript(ctx context.Context, s *script, args []string) (reply any, err error) {
	mode := n.firstEvalMode()
	for {
		var loadErr error
		args[0], args[1] = s.command(mode)
		if mode == evalAfterLoad {
			replies, errs := n.doAll(ctx, s.load(), args)
			loadErr = errs[0]
			reply = replies[1]
			err = errs[1]
		} else {
			reply, err = n.conn.Do(ctx, args...)
		}
		if err == nil {
			n.noteEvalMode(mode)
		}
		next, again := mode.next(loadErr, err)
		if !again {
			return reply, err
		}
		mode = next
	}
}
