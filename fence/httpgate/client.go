package httpgate

import (
	"context"
	"fmt"
	"net/http"

	"example.com/redlock/fence"
)

// Open returns a copy of c that sends the lock's name and an exclusive lease's token with every
// request. The first request opens the gate, so use the returned client for reads as well as writes. A
// refusal is a response rather than an error, so pass every response to [Refused].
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

// Refused returns an error if a gate has refused the request, and nil for the handler's own responses, whatever
// their status. The error is a *fence.StaleError if the token is stale. If resp.Request is nil, that error's Resource
// and Claim are empty.
func Refused(resp *http.Response) error {
	if resp.Header.Get(verdictHeader) != verdictRefused {
		return nil
	}
	if resp.StatusCode == http.StatusPreconditionFailed {
		if seen, ok := parseClaim(resp.Header); ok {
			return staleError(resp, seen)
		}
		return fence.ErrStale // the Store has not named the newer token
	}
	return fmt.Errorf("httpgate: the gate refused the request with status %d%s", resp.StatusCode, reasons[resp.StatusCode])
}

// reasons explains a refusal without consuming the response's body.
var reasons = map[int]string{
	http.StatusBadRequest:           ": it names the wrong lock, or a header is missing or malformed",
	http.StatusForbidden:            ": a shared token may only read",
	http.StatusPreconditionRequired: ": it has no token",
	http.StatusInternalServerError:  ": the server's Store has failed, or its handler is nil",
	http.StatusServiceUnavailable:   ": the upload could not be buffered while it waited, so send it again later",
}

func staleError(resp *http.Response, seen fence.Claim) error {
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
