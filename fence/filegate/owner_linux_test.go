package filegate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

const owner, group, stranger = 12345, 12346, 23456

func wantOwner(t *testing.T, path string, user uint32, mode fs.FileMode) {
	t.Helper()
	info, err := os.Lstat(path)
	if err != nil {
		t.Fatal(err)
	}
	if s := info.Sys().(*syscall.Stat_t); s.Uid != user || s.Gid != group || info.Mode() != mode {
		t.Errorf("%s belongs to %d:%d, %v", path, s.Uid, s.Gid, info.Mode())
	}
}

// newOwnedFile returns a file that belongs to owner, and whose gate every user can open.
func newOwnedFile(t *testing.T) string {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("only root can make files of several users")
	}
	// Other users must reach the file, and TMPDIR may be in a folder that only root can enter.
	dir, err := os.MkdirTemp("/tmp", "filegate")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	path := filepath.Join(dir, "data")
	err = errors.Join(
		os.Chmod(dir, 0o777), os.WriteFile(path, []byte("old"), 0o600),
		os.Chown(path, owner, group), os.Chmod(path, 0o640|fs.ModeSetgid),
	)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// TestOwnerStays: root writes the file of a user, also through a link.
func TestOwnerStays(t *testing.T) {
	path := newOwnedFile(t)
	if err := mustOpen(t, New(path), 5).WriteFile(t.Context(), []byte("new")); err != nil {
		t.Fatal(err)
	}
	wantFile(t, path, "new")
	wantOwner(t, path, owner, 0o640|fs.ModeSetgid)

	link := path + "-link"
	if err := os.Symlink(filepath.Base(path), link); err != nil {
		t.Fatal(err)
	}
	if err := mustOpen(t, New(link), 5).WriteFile(t.Context(), []byte("newer")); err != nil {
		t.Fatal(err)
	}
	wantFile(t, path, "newer")
	wantOwner(t, path, owner, 0o640|fs.ModeSetgid)
	if to, err := os.Readlink(link); to != filepath.Base(path) || err != nil {
		t.Errorf("the link leads to %q, %v", to, err)
	}
}

// TestGroupStays: a user who shares the file with its owner through a group writes it.
func TestGroupStays(t *testing.T) {
	path := newOwnedFile(t)
	if err := os.Chmod(path, 0o660); err != nil {
		t.Fatal(err)
	}
	err := as(stranger, 0o022, func() error {
		w, err := New(path).Open(t.Context(), 5)
		if err != nil {
			return err
		}
		return w.WriteFile(t.Context(), []byte("new"))
	})
	if err != nil {
		t.Fatal(err)
	}
	wantFile(t, path, "new")
	wantOwner(t, path, stranger, 0o660)
}
