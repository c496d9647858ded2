package httpgate

import (
	"context"
	"net/http"

	"example.com/redlock/fence"
)

// Open returns a copy of c that sends the lock's name and an exclusive lease's token with every
// request. The first request opens the gate, so use the returned client for reads as well as writes. A
// stale token produces a response with status 412 rather than an error, so pass every response to
// [Refused].
//
// A nil c means http.DefaultClient. If c came from an earlier Open, its name and token are replaced.
// The copy shares c's Transport and does not need to be closed.
func Open(c *http.Client, name string, token fence.Token) *http.Client {
	return withClaim(c, name, fence.Claim{Token: token})
}

// OpenShared is like Open for a shared lease, which may only read.
func OpenShared(c *http.Client, name string, token fence.Token) *http.Client {
	return withClaim(c, name, fence.Claim{Token: token, Shared: true})
}

func withClaim(c *http.Client, name string, claim fence.Claim) *http.Client {
	if c == nil {
		c = http.DefaultClient
	}
	with, base := *c, c.Transport
	if old, ok := base.(*transport); ok {
		base = old.base // our transports are never nested directly
	}
	with.Transport = &transport{base: base, name: encodeName(name), claim: claim}
	return &with
}

type transport struct {
	base  http.RoundTripper
	name  string
	claim fence.Claim
}

// claimedKey is the context key for the transport that has set a request's headers. Inner transports check it, so
// that the last Open wins if a client from Open was wrapped and opened again.
type claimedKey struct{}

// claimed reports whether an outer transport has set the headers of r. It also compares the headers, because a
// request's context may be reused for other requests.
func claimed(r *http.Request) bool {
	outer, ok := r.Context().Value(claimedKey{}).(*transport)
	if !ok {
		return false
	}
	claim, ok := parseClaim(r.Header)
	return ok && claim == outer.claim && r.Header.Get(KeyHeader) == outer.name
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	base := t.base
	if base == nil {
		base = http.DefaultTransport
	}
	if claimed(r) {
		return base.RoundTrip(r)
	}
	// A RoundTripper does not change its request.
	r = r.Clone(context.WithValue(r.Context(), claimedKey{}, t))
	r.Header.Set(KeyHeader, t.name)
	setClaim(r.Header, t.claim)
	resp, err := base.RoundTrip(r)
	if err == nil && resp.Request == nil { // not all RoundTrippers set it
		resp.Request = r
	}
	return resp, err
}

// Refused returns a *fence.StaleError if a gate has refused the request's token as stale. It returns
// nil for any other response, including the gate's other refusals and a 412 caused by If-Match, so nil
// does not mean success. If resp.Request is nil, the error's Resource and Claim are empty.
func Refused(resp *http.Response) error {
	if resp.StatusCode != http.StatusPreconditionFailed {
		return nil
	}
	seen, ok := parseClaim(resp.Header)
	if !ok {
		return nil
	}
	stale := &fence.StaleError{Seen: seen}
	if r := resp.Request; r != nil {
		stale.Claim, _ = parseClaim(r.Header)
		stale.Resource, _ = decodeName(r.Header.Get(KeyHeader))
	}
	return stale
}

func parseClaim(h http.Header) (c fence.Claim, ok bool) {
	token, err := fence.ParseToken(h.Get(FenceHeader))
	return fence.Claim{Token: token, Shared: h.Get(ModeHeader) == modeShared}, err == nil
}
