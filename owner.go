package redlock

import (
	"fmt"
	"os"
	"os/user"
	"strings"
	"unicode"
	"unicode/utf8"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

const maxOwnerBytes = 128

func checkOwner(owner string) error {
	if len(owner) > maxOwnerBytes {
		return lockerr.BadOption("owner label of %d bytes is longer than %d", len(owner), maxOwnerBytes)
	}
	if !utf8.ValidString(owner) {
		return lockerr.BadOption("owner label %q is not UTF-8", owner)
	}
	for _, r := range owner {
		if !unicode.IsPrint(r) {
			return lockerr.BadOption("owner label %q has an unprintable character", owner)
		}
	}
	return nil
}

// defaultOwner names this process: user@host:pid.
func defaultOwner() string {
	who := "?"
	if u, err := user.Current(); err == nil {
		who = u.Username
	}
	host, err := os.Hostname()
	if err != nil {
		host = "?"
	}
	// A label must be short, printable UTF-8, but user names and host names need not be.
	label := strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) && r != unicode.ReplacementChar {
			return r
		}
		return '?'
	}, who+"@"+host)
	const maxLabel = 100 // leaves room for the process ID
	label = strings.ToValidUTF8(label[:min(len(label), maxLabel)], "")
	return fmt.Sprintf("%s:%d", label, os.Getpid())
}

// withOwner returns handle with another owner. A Locker adds the owner to the handle of a backend,
// and removes it before the backend sees the handle again. An invalid handle is returned unchanged.
func withOwner(handle, owner string) string {
	h, err := contract.DecodeHandle(handle)
	if err != nil {
		return handle
	}
	h.Owner = owner
	changed, err := h.Encode()
	if err != nil {
		return handle
	}
	return changed
}
