//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package filegate

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

const (
	groupBits fs.FileMode = 0o060
	otherBits fs.FileMode = 0o006
	ownerBits fs.FileMode = 0o600
)

// share makes f, which is one of the gate's own files, available to the users of the guarded file. It only adds
// permissions. It ignores errors, because the gate works for this process anyway, and only f's owner or root may change f.
func (g *Gate) share(f *os.File) {
	users, mode, ok := g.users()
	info, err := f.Stat()
	if !ok || err != nil || isLink(f.Name(), info) {
		return
	}
	has := info.Sys().(*syscall.Stat_t)
	if users.Uid != has.Uid && users.Uid != 0 { // root needs no permission
		_ = f.Chown(int(users.Uid), -1)
	}
	if users.Gid != has.Gid && mode&groupBits != 0 && f.Chown(-1, int(users.Gid)) != nil {
		mode = mode&^groupBits | (mode&otherBits)<<3 // f's group only gets the permissions of other users
	}
	if mode |= info.Mode().Perm() | ownerBits; mode != info.Mode().Perm() {
		_ = f.Chmod(mode)
	}
}

// users returns the owner, the group and the permissions to read and write that the gate's files should have.
func (g *Gate) users() (_ *syscall.Stat_t, mode fs.FileMode, ok bool) {
	if file, err := os.Stat(g.path); err == nil {
		return file.Sys().(*syscall.Stat_t), file.Mode() & (groupBits | otherBits), true
	}
	dir, err := os.Stat(filepath.Dir(g.path))
	if err != nil || dir.Mode()&fs.ModeSticky != 0 { // in a directory such as /tmp, users cannot replace each other's files
		return nil, 0, false
	}
	writers := dir.Mode() & 0o022
	return dir.Sys().(*syscall.Stat_t), writers | writers<<1, true
}

// isLink reports whether path may be a symbolic or hard link to the opened file. The directory's owner could plant one, so
// that root gives away an unrelated file.
func isLink(path string, opened fs.FileInfo) bool {
	named, err := os.Lstat(path)
	return err != nil || !os.SameFile(named, opened) || named.Sys().(*syscall.Stat_t).Nlink != 1
}
