package httpgate

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"example.com/redlock/fence"
)

// These headers carry the lock's name, the fencing token and the lease's mode.
const (
	KeyHeader   = "Redlock-Key"
	FenceHeader = "Redlock-Fence"
	ModeHeader  = "Redlock-Mode"
)

// verdictHeader tells the gate's refusals from the handler's responses, which can have the same status codes.
const (
	verdictHeader   = "Redlock-Gate"
	verdictAdmitted = "admitted"
	verdictRefused  = "refused"
)

const (
	modeExclusive = "exclusive"
	modeShared    = "shared"
)

// disableCaching stops caches from answering requests without the gate. Vary covers handlers that drop Cache-Control,
// as http.ServeFile does for errors.
func disableCaching(h http.Header) {
	h.Set("Cache-Control", "no-store")
	h.Add("Vary", KeyHeader+", "+FenceHeader+", "+ModeHeader)
}

func setClaim(h http.Header, c fence.Claim) {
	h.Set(FenceHeader, c.Token.String())
	h.Set(ModeHeader, modeExclusive)
	if c.Shared {
		h.Set(ModeHeader, modeShared)
	}
}

// singleHeader returns the value of a header. A repeated header is an error, because the claim would be ambiguous.
func singleHeader(h http.Header, name string) (string, error) {
	switch values := h.Values(name); len(values) {
	case 0:
		return "", nil
	case 1:
		return values[0], nil
	default:
		return "", fmt.Errorf("httpgate: the header %s appears %d times", name, len(values))
	}
}

// encodeName percent-encodes a lock name, which may contain any bytes, for use in a header. Visible ASCII other than
// % is unchanged, so that ordinary names are easy to type.
func encodeName(name string) string {
	var b strings.Builder
	for i := range len(name) {
		if c := name[i]; c <= ' ' || c >= 0x7f || c == '%' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

func decodeName(value string) (string, error) { return url.PathUnescape(value) }
