package contract

import (
	"encoding/base64"
	"encoding/json"
	"strings"

	"example.com/redlock/internal/shared/lockerr"
)

// Handle is the decoded form of a handle, the string that passes a lease to another process.
type Handle struct {
	// Name is the name of the lock.
	Name string `json:"n"`
	// ID is the secret that identifies the holder to the nodes.
	ID string `json:"i"`
	// Token is the lease's fencing token.
	Token uint64 `json:"t"`
	// Shared reports whether the lease is shared.
	Shared bool `json:"s,omitempty"`
	// Owner is the owner label. A Locker fills it in; a Backend leaves it empty.
	Owner string `json:"o,omitempty"`
}

const handlePrefix = "rl1."

// Encode returns the handle as one word without spaces.
func (h Handle) Encode() (string, error) {
	b, err := json.Marshal(struct {
		Handle
		Name []byte `json:"n"` // names may be any bytes; JSON strings may not
	}{h, []byte(h.Name)})
	if err != nil {
		return "", err
	}
	return handlePrefix + base64.RawURLEncoding.EncodeToString(b), nil
}

// DecodeHandle parses a string from [Handle.Encode], and returns ErrBadOption if the string is
// not a handle. The error does not quote the string, because handles are secret.
func DecodeHandle(s string) (Handle, error) {
	bad := lockerr.BadOption("not a handle returned by Lease.Handle")
	rest, ok := strings.CutPrefix(s, handlePrefix)
	if !ok {
		return Handle{}, bad
	}
	b, err := base64.RawURLEncoding.DecodeString(rest)
	if err != nil {
		return Handle{}, bad
	}
	var raw struct {
		Handle
		Name []byte `json:"n"`
	}
	if err := json.Unmarshal(b, &raw); err != nil || len(raw.Name) == 0 || raw.ID == "" {
		return Handle{}, bad
	}
	raw.Handle.Name = string(raw.Name)
	return raw.Handle, nil
}

// HandleName returns the name of the lock that a handle refers to.
func HandleName(s string) (string, error) {
	h, err := DecodeHandle(s)
	return h.Name, err
}
