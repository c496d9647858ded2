//go:build unix

package config

import (
	"io/fs"
	"os"
	"syscall"
)

// whyUntrusted says why a configuration file is not to be trusted, or "".
func whyUntrusted(info fs.FileInfo, writers trust) string {
	st, ok := info.Sys().(*syscall.Stat_t)
	switch {
	case info.Mode().Perm()&0o002 != 0:
		return "writable by others (chmod go-w)"
	case writers == ownerAndGroup:
		return ""
	case !ok:
		return "of unknown ownership"
	case st.Uid != 0 && int(st.Uid) != os.Geteuid():
		return "owned by neither you nor root"
	case info.Mode().Perm()&0o020 != 0: // the mode also shows this if an ACL lets another user write
		return "writable by its group (chmod g-w)"
	}
	return ""
}
