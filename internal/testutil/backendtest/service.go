package backendtest

import (
	"context"
	"errors"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// resume runs b.Resume and watches Lost.
func (f *fixture) resume(b Backend, handle string) (*holder, error) {
	return f.watch(f.request(f.lasting()), func(r contract.Request) (contract.Lease, error) {
		return b.Resume(f.Context(), handle, r)
	})
}

// mustHandle detaches h and returns its handle. A store without handles must leave the lease as it was.
func (f *fixture) mustHandle(h *holder) string {
	f.Helper()
	handle, err := h.Handle()
	if errors.Is(err, lockerr.ErrUnsupported) {
		f.mustExtend("Extend after a Handle that is unsupported", h)
		f.mustRelease(h)
	}
	f.supported("handles", err)
	return handle
}

func resumeOnce(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	handle := f.mustHandle(h)
	if name, err := contract.HandleName(handle); err != nil || name != f.name {
		f.Errorf("HandleName of the handle is %q, %v, want %q", name, err, f.name)
	}
	if err := h.Extend(f.Context()); err == nil {
		f.Error("Extend after Handle returned nil")
	}
	f.wantHeld(b)
	resumed, err := f.resume(b, handle)
	if err != nil {
		f.Fatalf("Resume: %v", err)
	}
	f.wantOrder(h, resumed)
	for _, client := range []Backend{a, b} {
		_, err := f.resume(client, handle)
		f.wantErr("the second Resume", err, lockerr.ErrLost)
	}
	f.wantHeld(a)
	f.mustExtend("Extend of the resumed lease", resumed)
	f.mustRelease(resumed)
	f.mustRelease(f.must(a, f.try()))
	f.wantQuiet(h)
}

// releaseHandle releases detached leases, one of which has been broken, and checks that
// later holders are not affected.
func releaseHandle(f *fixture) {
	a, b := f.client(), f.client()
	for _, broken := range []bool{false, true} {
		handle := f.mustHandle(f.must(a, f.request(f.lasting())))
		if broken {
			f.mustBreak(b, false)
		}
		f.wantHeld(b)
		if err := b.ReleaseHandle(f.Context(), handle); err != nil {
			f.Errorf("ReleaseHandle, broken %v: %v", broken, err)
		}
		successor := f.must(a, f.try())
		f.wantErr("the second ReleaseHandle", b.ReleaseHandle(f.Context(), handle), lockerr.ErrLost)
		f.wantHeld(b)
		f.mustRelease(successor)
	}
	f.wantErr("ReleaseHandle of a string that is no handle",
		a.ReleaseHandle(f.Context(), "no handle"), lockerr.ErrBadOption)
}

func resumeTooLate(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.steady()))
	handle := f.mustHandle(h)
	// Renewal has ended, so the rival gets the lock when the lease expires.
	rival := f.must(b, f.request(f.lasting()))
	_, err := f.resume(a, handle)
	f.wantErr("Resume while a successor holds the name", err, lockerr.ErrLost)
	f.wantHeld(a)
	f.mustRelease(rival)
	_, err = f.resume(a, handle)
	f.wantErr("Resume of a lease that has ended", err, lockerr.ErrLost)
	f.mustRelease(f.must(b, f.try()))
	f.wantQuiet(h)
}

func badHandle(f *fixture) {
	a := f.client()
	for _, handle := range []string{"", "no handle", "rl1.", "rl1.AAAA"} {
		_, err := f.resume(a, handle)
		f.need("handles", !errors.Is(err, lockerr.ErrUnsupported))
		f.wantErr("Resume of a string that is no handle", err, lockerr.ErrBadOption)
	}
}

// anyBytesInNames holds several locks at once whose names a careless encoding would
// confuse, truncate or misinterpret.
func anyBytesInNames(f *fixture) {
	a, b := f.client(), f.client()
	base := f.name
	suffixes := []string{
		"", " ", "\n", "\r\n", "\x00", "\x00\x00", "\xff\xfe", "\xc3\x28", "é", "e\u0301",
		"x", "X", "/", "//", "/x", "_x", ":x", "%2Fx", ".", "..", "*", "?", "{", "}", "{x}", "{x}y",
		"|", "~shared", "'", `"`, `\`, "$(x)", strings.Repeat("n", 512-len(base)),
	}
	var held []*holder
	for _, s := range suffixes {
		f.name = base + s
		if err := a.CheckName(f.name); err != nil {
			f.Errorf("CheckName(%q): %v", f.name, err)
			continue
		}
		held = append(held, f.must(a, f.try()))
		f.wantHeld(b)
	}
	for _, h := range held {
		f.mustRelease(h)
	}
}

func badArguments(f *fixture) {
	a := f.client()
	if f.limits.MinTTL <= 0 || f.limits.MaxTTL < f.limits.MinTTL || f.limits.MaxKeep < 0 {
		f.Fatalf("Limits are %+v", f.limits)
	}
	for _, name := range []string{"", strings.Repeat("n", 513)} {
		f.wantErr("CheckName of a bad name", a.CheckName(name), lockerr.ErrBadOption)
		r := f.try()
		r.Name = name
		_, err := f.acquire(f.Context(), a, r)
		f.wantErr("Acquire of a bad name", err, lockerr.ErrBadOption)
	}
	for _, ttl := range []time.Duration{
		-time.Second, 0, f.limits.MinTTL - time.Millisecond, f.limits.MaxTTL + time.Millisecond,
		f.limits.MinTTL + time.Microsecond,
	} {
		r := f.try()
		r.TTL = ttl
		r.MinValidity = 0
		_, err := f.acquire(f.Context(), a, r)
		f.wantErr("Acquire with TTL "+ttl.String(), err, lockerr.ErrBadOption)
	}
	f.mustRelease(f.must(a, f.try()))
}

// mustShare takes the name as a reader, without a wait.
func (f *fixture) mustShare(b Backend) *holder {
	f.Helper()
	r := f.try()
	r.Mode = backend.Shared
	h, err := f.acquire(f.Context(), b, r)
	f.supported("shared mode", err)
	return h
}

func sharedOrUnsupported(f *fixture) {
	a, b := f.client(), f.client()
	first, second := f.mustShare(a), f.mustShare(b)
	f.wantHeld(a)
	f.eventually("Inspect counts who shares the name", func() bool {
		s, err := a.Inspect(f.Context(), f.name)
		return err == nil && s.Held && s.Readers == 2 && s.Owner == "" && s.Token == 0
	})
	f.mustRelease(first)
	f.wantHeld(a)
	f.mustRelease(second)
	f.mustRelease(f.must(a, f.try()))
	readersAreNamed(f, a, b)
}

func (f *fixture) mustBreak(b Backend, now bool) {
	f.Helper()
	if err := b.Break(f.Context(), f.name, now); !now {
		f.supported("a Break that is not at once", err)
	} else if err != nil {
		f.Fatalf("Break: %v", err)
	}
}

func breakRefusesExtension(f *fixture) {
	a, b := f.client(), f.client()
	f.endsAlone(b, func() *holder {
		h := f.must(a, f.request(f.steady()))
		f.mustBreak(b, false)
		if err := h.Extend(f.Context()); err == nil {
			f.Error("Extend of a broken lease returned nil")
		}
		return h
	})
}

func breakNowFrees(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.steady()))
	f.mustBreak(b, true)
	rival := f.must(b, f.try())
	f.wantOrder(h, rival)
	f.wantLost(h)
	f.wantErr("Release of a broken lease", h.Release(f.Context()), lockerr.ErrLost)
	f.wantHeld(a)
	f.mustRelease(rival)
}

func (f *fixture) mustInspect(b Backend) backend.Status {
	f.Helper()
	s, err := b.Inspect(f.Context(), f.name)
	if err != nil {
		f.Fatalf("Inspect: %v", err)
	}
	if s.Name != f.name {
		f.Errorf("Inspect of %q says it is about %q", f.name, s.Name)
	}
	return s
}

func inspect(f *fixture) {
	a, b := f.client(), f.client()
	if s := f.mustInspect(b); s.Held {
		f.Errorf("Inspect of a free name: %+v", s)
	}
	r := f.request(f.lasting())
	r.Owner = "somebody on host-7"
	h := f.must(a, r)
	s := f.mustInspect(b)
	if !s.Held || s.Foreign || s.Broken || s.Owner != r.Owner || s.Readers != 0 {
		f.Errorf("Inspect of a name held by %q: %+v", r.Owner, s)
	}
	if s.Token != 0 && s.Token != h.Token() {
		f.Errorf("Inspect says token %d, the holder's is %d", s.Token, h.Token())
	}
	if s.Remaining <= 0 || s.Remaining > r.TTL {
		f.Errorf("Inspect says %v remain of a TTL of %v", s.Remaining, r.TTL)
	}
	if len(s.Line) != 0 || s.Waiting != 0 {
		f.Errorf("Inspect of a name that nobody waits for: %+v", s)
	}
	r = f.request(f.lasting())
	r.Owner = "who waits"
	w := f.wait(f.Context(), f.client(), r)
	if f.harness.Entries != nil {
		f.eventually("Inspect tells of who waits", func() bool { return len(f.mustInspect(b).Line) == 1 })
		if s := f.mustInspect(b); s.Waiting != 1 || s.Line[0].Owner != r.Owner || s.Line[0].Mode != backend.Exclusive {
			f.Errorf("Inspect says of the queue: %d, %+v", s.Waiting, s.Line)
		}
	}
	f.mustRelease(h)
	f.mustRelease(w.holder(f))
	if s := f.mustInspect(b); s.Held || len(s.Line) != 0 {
		f.Errorf("Inspect after Release: %+v", s)
	}
}

// list holds locks whose names a careless glob would confuse.
func list(f *fixture) {
	a, b := f.client(), f.client()
	base := f.name
	held := make(map[string]*holder)
	for _, suffix := range []string{"", "*", "[x]", "x", "x/y", "\xff\x00\n", `\`} {
		f.name = base + suffix
		r := f.try()
		r.Owner = "owner of " + suffix
		held[f.name] = f.must(a, r)
	}
	f.wantList(b, base+"*", held)
	for pattern, suffixes := range map[string][]string{
		"": {""}, `\*`: {"*"}, "x*": {"x", "x/y"}, "x?y": {"x/y"}, "[x-z]": {"x"}, "[^x]": {"*", `\`}, `\[x\]`: {"[x]"}, `\\`: {`\`},
		"\xff*": {"\xff\x00\n"}, "nothing": nil,
	} {
		want := make(map[string]*holder)
		for _, suffix := range suffixes {
			want[base+suffix] = held[base+suffix]
		}
		f.wantList(b, base+pattern, want)
	}
	for _, pattern := range []string{"[", "[a-]", `\`, "[a-\xff]", strings.Repeat("?", 1025)} {
		_, err := b.List(f.Context(), base+pattern)
		f.wantErr("List of a pattern that cannot be read", err, lockerr.ErrBadOption)
	}
	for _, h := range held {
		f.mustRelease(h)
	}
	// A release continues in the background once its result is decided.
	f.eventually("the list is empty", func() bool {
		got, err := b.List(f.Context(), base+"*")
		return err == nil && len(got) == 0
	})
}

// wantList checks that exactly the names in want match pattern.
func (f *fixture) wantList(b Backend, pattern string, want map[string]*holder) {
	f.Helper()
	got, err := b.List(f.Context(), pattern)
	if err != nil {
		f.Fatalf("List(%q): %v", pattern, err)
	}
	last := ""
	for _, s := range got {
		h, ok := want[s.Name]
		if !ok || s.Name <= last || !s.Held || s.Partial || s.Foreign || s.Broken || s.NoTTL {
			f.Errorf("List(%q) has, behind %q, %+v", pattern, last, s)
			continue
		}
		last = s.Name
		wrongToken := s.Token != 0 && s.Token != h.Token()
		if s.Owner == "" || s.Remaining <= 0 || wrongToken {
			f.Errorf("List(%q) says of a lease with token %d: %+v", pattern, h.Token(), s)
		}
	}
	if len(got) != len(want) {
		f.Errorf("List(%q) has %d names, want %d: %+v", pattern, len(got), len(want), got)
	}
}

// nodes checks the states that Nodes and Init return. On nodes that are already
// initialised, neither call may disturb a lease.
func nodes(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	for _, states := range [][]backend.NodeState{b.Nodes(f.Context()), b.Init(f.Context(), backend.InitOptions{})} {
		seen := make(map[string]bool)
		voting := 0
		for _, s := range states {
			if s.Node == "" || s.Standing == "" || seen[s.Node] {
				f.Errorf("Nodes has a node without a name or a standing, or twice: %+v", states)
			}
			seen[s.Node] = true
			if s.Err == nil {
				voting++
			}
		}
		if voting == 0 {
			f.Errorf("Nodes says that no node votes: %+v", states)
		}
	}
	f.wantUndisturbed(h, b)
}

// doctor runs Doctor on a healthy store.
func doctor(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	findings, err := b.Doctor(f.Context())
	if err != nil || len(findings) == 0 {
		f.Errorf("Doctor: %d findings, %v", len(findings), err)
	}
	seen := make(map[[2]string]bool)
	for _, fd := range findings {
		about := [2]string{fd.Node, fd.Check}
		well := fd.Severity == backend.SeverityOK || fd.Severity == backend.SeverityHint
		if fd.Check == "" || fd.Text == "" || !well || fd.Err != nil || seen[about] {
			f.Errorf("Doctor has, of a service that is well, or twice: %+v", fd)
		}
		seen[about] = true
	}
	f.wantUndisturbed(h, b)
}

func (f *fixture) mustClose(b Backend) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), eventuallyTimeout)
	defer cancel()
	if err := b.Close(ctx); err != nil {
		f.Fatalf("Close: %v", err)
	}
}

func closeWhileWaiting(f *fixture) {
	a, b := f.client(), f.client()
	h := f.must(a, f.request(f.lasting()))
	w := f.wait(f.Context(), b, f.request(f.lasting()))
	<-w.waiting
	f.mustClose(b)
	f.wantErr("Acquire, closed while waiting", w.result(f).err, lockerr.ErrClosed)
	f.wantUndisturbed(h, a)
	f.wantFree(a)
}

// endWaits checks the first step of a Locker's Close, during which holders finish their work.
func endWaits(f *fixture) {
	a := f.client()
	h := f.must(a, f.request(f.steady()))
	w := f.wait(f.Context(), a, f.request(f.lasting()))
	<-w.waiting
	a.EndWaits()
	f.wantErr("a waiting Acquire after EndWaits", w.result(f).err, lockerr.ErrClosed)
	f.mustExtend("Extend after EndWaits", h)
	f.mustRelease(h)
	_, err := f.acquire(f.Context(), a, f.try())
	f.wantErr("Acquire of a free lock after EndWaits", err, lockerr.ErrClosed)
}

func closeEnds(f *fixture) {
	a, b := f.client(), f.client()
	deadline := f.must(a, f.request(f.steady())).Deadline()
	f.mustClose(a)
	begin := time.Now()
	_, err := f.acquire(f.Context(), a, f.try())
	f.wantErr("Acquire after Close", err, lockerr.ErrClosed)
	if took := time.Since(begin); took > f.slack(promptly) {
		f.Errorf("Acquire after Close returned after %v", took)
	}
	// A lease that was not released is no longer renewed, but its holder may act until the deadline.
	rival := f.must(b, f.request(f.lasting()))
	f.wantPassed(deadline)
	f.mustRelease(rival)
}
