package filegate

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"unsafe"

	"example.com/redlock/fence"
)

// as runs do as a user who is a member of group, with a umask.
func as(user, umask int, do func() error) error {
	defer syscall.Umask(syscall.Umask(umask))
	failed := make(chan error)
	go func() {
		runtime.LockOSThread() // for good: the thread ends with this goroutine
		// Not by package syscall, which does it for all threads.
		_, _, refused := syscall.RawSyscall(syscall.SYS_SETGROUPS, 1, uintptr(unsafe.Pointer(&[]uint32{group}[0])), 0)
		if refused != 0 {
			failed <- refused
			return
		}
		err := errors.Join(syscall.Setfsgid(user), syscall.Setfsuid(user))
		if err == nil {
			err = do()
		}
		failed <- err
	}()
	return <-failed
}

func TestFirstUserDoesNotLockOutTheOthers(t *testing.T) {
	const root, missing = 0, fs.FileMode(0)
	for name, c := range map[string]struct {
		dirOwner  int
		dir, file fs.FileMode
		users     []int
	}{
		"root and the owner":                  {owner, 0o755, 0o600, []int{root, owner}},
		"root and the owner, without a file":  {owner, 0o755, missing, []int{root, owner}},
		"root and the owner, in /tmp":         {root, 0o777 | fs.ModeSticky, 0o600, []int{root, owner}},
		"a group":                             {root, 0o775 | fs.ModeSetgid, 0o660, []int{owner, stranger}},
		"a group, without setgid":             {root, 0o775, 0o660, []int{stranger, owner}},
		"a group, without a file":             {root, 0o775, missing, []int{owner, stranger}},
		"a group that may only read the file": {root, 0o775, 0o640, []int{owner, stranger}},
	} {
		for _, umask := range []int{0o022, 0o077} {
			path := newOwnedFile(t)
			err := errors.Join(os.Chown(filepath.Dir(path), c.dirOwner, group), os.Chmod(filepath.Dir(path), c.dir), os.Chmod(path, c.file))
			if c.file == missing {
				err = errors.Join(err, os.Remove(path))
			}
			if err != nil {
				t.Fatal(err)
			}
			for i := range 4 {
				user := c.users[i%2]
				err := as(user, umask, func() error {
					w, err := New(path).Open(t.Context(), fence.Token(1+i))
					if err == nil && c.file != missing {
						err = w.WriteFile(t.Context(), []byte("new"))
					}
					return err
				})
				if err != nil {
					t.Errorf("%s, umask %03o: user %d in turn %d: %v", name, umask, user, i, err)
				}
			}
			for _, suffix := range []string{lockSuffix, gateSuffix} {
				if info, err := os.Stat(path + suffix); err != nil || umask == 0o077 && info.Mode()&0o007 != 0 {
					t.Errorf("%s: FILE%s: got %v and error %v, want no access for others", name, suffix, info, err)
				}
			}
		}
	}
}

func TestFirstUserThatGivesUpDoesNotLockOutTheOthers(t *testing.T) {
	path := newOwnedFile(t)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := as(0, 0o077, func() error { _, err := New(path).Open(ended, 5); return err }); !errors.Is(err, context.Canceled) {
		t.Fatalf("got error %v, want context.Canceled", err)
	}
	if err := as(owner, 0o077, func() error { _, err := New(path).Open(t.Context(), 6); return err }); err != nil {
		t.Error(err)
	}
}

func TestGateFilesThatOnlyRootCanWriteAreUsable(t *testing.T) {
	path := newOwnedFile(t)
	if err := errors.Join(os.WriteFile(path+lockSuffix, nil, 0o644), os.Chmod(path+lockSuffix, 0o644)); err != nil {
		t.Fatal(err)
	}
	if err := as(owner, 0o022, func() error { _, err := New(path).Open(t.Context(), 5); return err }); err != nil {
		t.Error(err)
	}
}

func TestRootGivesAwayNoFileThatIsLinkedAsTheLock(t *testing.T) {
	for name, link := range map[string]func(string, string) error{"symbolic": os.Symlink, "hard": os.Link} {
		path := newOwnedFile(t)
		secret := path + "-secret"
		if err := errors.Join(os.WriteFile(secret, nil, 0o600), os.Chown(secret, 0, group), link(secret, path+lockSuffix)); err != nil {
			t.Fatalf("%s link: %v", name, err)
		}
		mustOpen(t, New(path), 5)
		wantOwner(t, secret, 0, 0o600)
	}
}
