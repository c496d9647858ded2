//go:build unix && !(solaris || illumos || aix)

package filegate

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/fence"
)

func newStore(t *testing.T, dir string) Store {
	t.Helper()
	s, err := NewStore(dir)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// visit enters and leaves.
func visit(ctx context.Context, s Store, resource string, c fence.Claim) error {
	leave, err := s.Enter(ctx, resource, c)
	if err == nil {
		leave()
	}
	return err
}

func TestStoreNeedsAnExistingDirectory(t *testing.T) {
	dir := t.TempDir()
	s := newStore(t, dir)
	for _, bad := range []string{"", filepath.Join(dir, "missing"), filepath.Join(dir, "store.lock")} {
		if _, err := NewStore(bad); err == nil {
			t.Errorf("got a Store in %q", bad)
		}
	}
	if err := visit(t.Context(), Store{}, "x", fence.Claim{Token: 33}); err == nil {
		t.Error("the zero Store has used the working directory")
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := visit(t.Context(), s, "x", fence.Claim{Token: 33}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without its directory: got %v, want fs.ErrNotExist", err)
	}
}

func TestStoreTakesAnyName(t *testing.T) {
	dir := t.TempDir()
	names := []string{"x", "X", "x.gate", "store", ".", "../x", "a/b", "\x00\xff", strings.Repeat("x", 5000)}
	for i, name := range names { // with falling tokens, so that a shared file would refuse the later name
		if err := visit(t.Context(), newStore(t, dir), name, fence.Claim{Token: fence.Token(99 - i)}); err != nil {
			t.Errorf("%.20q: %v", name, err)
		}
		if err := visit(t.Context(), newStore(t, dir), name, fence.Claim{Token: 1}); !errors.Is(err, fence.ErrStale) {
			t.Errorf("%.20q: got %v, want ErrStale", name, err)
		}
	}
	if files, err := os.ReadDir(dir); len(files) != 1+3*len(names) || err != nil {
		t.Errorf("got %d files and error %v, want three for each name and store.lock", len(files), err)
	}
	const x = "2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881" // printf %s x | sha256sum
	if text, err := os.ReadFile(filepath.Join(dir, x+".gate")); string(text) != "exclusive 99\nshared 0\n" {
		t.Errorf("got %q and error %v, want token 99", text, err)
	}
}

func TestStoreAdmitsOneWriterOrManyReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		var leaves []func()
		enter := func(c fence.Claim) <-chan error {
			s, result := newStore(t, dir), make(chan error, 1)
			entered := make(chan func(), 1)
			go func() {
				leave, err := s.Enter(t.Context(), "x", c)
				entered <- leave
				result <- err
			}()
			leaves = append(leaves, func() { (<-entered)() })
			time.Sleep(time.Second)
			return result
		}
		first, queued := enter(fence.Claim{Token: 33}), enter(fence.Claim{Token: 33})
		reader, another := enter(fence.Claim{Token: 34, Shared: true}), enter(fence.Claim{Token: 35, Shared: true})
		if err := <-first; err != nil || len(queued)+len(reader)+len(another) > 0 {
			t.Fatalf("the first writer got %v, want it to be inside alone", err)
		}
		leaves[0]()
		if err := errors.Join(<-reader, <-another); err != nil {
			t.Fatal(err)
		}
		writer := enter(fence.Claim{Token: 36})
		if len(writer) > 0 {
			t.Error("a writer entered beside the readers")
		}
		leaves[2]()
		leaves[3]()
		if err := <-writer; err != nil {
			t.Fatal(err)
		}
		leaves[4]()
		if err := <-queued; !errors.Is(err, fence.ErrStale) {
			t.Errorf("a request that waited while a newer holder came: got %v, want ErrStale", err)
		}
	})
}

func TestStoreExcludesAnotherProcessAndSurvivesItsCrash(t *testing.T) {
	const dirEnv = "REDLOCK_FILEGATE_STORE"
	if dir := os.Getenv(dirEnv); dir != "" {
		leave, err := newStore(t, dir).Enter(t.Context(), "x", fence.Claim{Token: 34})
		fmt.Println(err)
		_, _ = io.Copy(io.Discard, os.Stdin)
		leave()
		return
	}
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), dirEnv+"="+dir)
	_, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "<nil>\n" {
		t.Fatalf("the other process said %q, %v", line, err)
	}
	s := newStore(t, dir)
	brief, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := visit(brief, s, "x", fence.Claim{Token: 34}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("beside the other process: got %v, want to wait until the deadline", err)
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	if err := visit(t.Context(), s, "x", fence.Claim{Token: 33}); !errors.Is(err, fence.ErrStale) {
		t.Errorf("token 33 after the crash: got %v, want ErrStale", err)
	}
	if err := visit(t.Context(), s, "x", fence.Claim{Token: 34}); err != nil {
		t.Errorf("token 34 after the crash: %v", err)
	}
}
