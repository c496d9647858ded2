//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package filegate

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// copyOwner gives f the owner and group of old, as far as this process is permitted to. Only root can change the
// owner, but a member of the group can still preserve the group.
func copyOwner(f *os.File, old fs.FileInfo) error {
	current, err := f.Stat()
	if err != nil {
		return err
	}
	want, got := old.Sys().(*syscall.Stat_t), current.Sys().(*syscall.Stat_t)
	if want.Uid == got.Uid && want.Gid == got.Gid {
		return nil
	}
	err = f.Chown(int(want.Uid), int(want.Gid))
	if errors.Is(err, fs.ErrPermission) {
		err = f.Chown(-1, int(want.Gid))
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}
