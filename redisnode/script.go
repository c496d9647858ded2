package redisnode

import (
	"context"
	"crypto/fips140"
	"crypto/sha1"
	"fmt"
)

// script is a Lua script and the name by which servers know it.
type script struct{ source, sha string }

// newScript joins the named files to one script: see assembler.
func newScript(names ...string) *script {
	s := &script{source: assemble(names...).text.String()}
	// The digest is a name and protects nothing, so FIPS 140 does not apply to it.
	fips140.WithoutEnforcement(func() { s.sha = fmt.Sprintf("%x", sha1.Sum([]byte(s.source))) })
	return s
}

// evalMode is how a server is asked to run a script.
type evalMode int

const (
	evalBySHA        evalMode = iota // EVALSHA
	evalAfterLoad                    // SCRIPT LOAD, and EVALSHA behind it
	evalBySource                     // EVAL, this time
	evalOnlyBySource                 // EVAL, because the other commands are refused
)

// next returns the way to try after the errors of SCRIPT LOAD and of the script. It reports
// false if the script may have run, or if no way is left.
func (w evalMode) next(loading, running error) (evalMode, bool) {
	switch {
	case running == nil || w >= evalBySource || !isNoScript(running) && !isRefusal(running):
		return w, false
	case isRefusal(running) || loading != nil && isRefusal(loading):
		return evalOnlyBySource, true
	}
	return w + 1, true
}

// command returns the first two words of the command that runs s.
func (s *script) command(w evalMode) (verb, name string) {
	if w >= evalBySource {
		return "EVAL", s.source
	}
	return "EVALSHA", s.sha
}

func (s *script) load() []string { return []string{"SCRIPT", "LOAD", s.source} }

// firstEvalMode is the way to try first.
func (n *Node) firstEvalMode() evalMode {
	if n.evalOnly.Load() {
		return evalOnlyBySource
	}
	return evalBySHA
}

// noteEvalMode notes that a script has run in this way.
func (n *Node) noteEvalMode(w evalMode) {
	if w == evalOnlyBySource {
		n.evalOnly.Store(true)
	}
}

// run runs s with args, which begins with two free places.
func (n *Node) run(ctx context.Context, s *script, args []string) (reply any, err error) {
	for w, again := n.firstEvalMode(), true; again; {
		var loading error
		args[0], args[1] = s.command(w)
		if w == evalAfterLoad {
			replies, errs := n.doAll(ctx, s.load(), args)
			reply, loading, err = replies[1], errs[0], errs[1]
		} else {
			reply, err = n.conn.Do(ctx, args...)
		}
		if err == nil {
			n.noteEvalMode(w)
		}
		w, again = w.next(loading, err)
	}
	return reply, err
}
