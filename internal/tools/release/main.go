// Command release makes a version of this repository that others can install:
// tags on a commit beside the branch, binaries and Debian packages.
// `make release VERSION=v0.12.0` runs it in the root of the repository.
// CONTRIBUTING.md says what comes before and after.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// run takes a version, optionally followed by the platforms to build for, such as linux/amd64.
func run(args []string) error {
	if len(args) == 0 {
		args = []string{""}
	}
	chosen, err := parsePlatforms(args[1:])
	if err != nil {
		return err
	}
	return release(".", args[0], chosen, os.Stdout)
}

// release tags a version of the repository in root and writes its files to
// dist/VERSION. All work is done in a clone: the repository gets nothing but
// the finished tags, at the end, and its branches stay as they are.
func release(root, version string, platforms []platform, progress io.Writer) error {
	if err := checkPreconditions(root, version); err != nil {
		return err
	}
	tmp, err := os.MkdirTemp("", "redlock-release-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tmp) }()

	clone, proxy := filepath.Join(tmp, "clone"), filepath.Join(tmp, "proxy")
	if err := cloneHead(root, clone); err != nil {
		return err
	}
	if err := pinModules(clone, version, proxy); err != nil {
		return err
	}
	if err := commitAndTag(clone, version); err != nil {
		return err
	}
	b, err := newBuilder(tmp, clone, version, proxy)
	if err != nil {
		return err
	}
	files := filepath.Join(tmp, "files")
	if err := writeFiles(b, files, platforms, progress); err != nil {
		return err
	}
	dist := filepath.Join(root, "dist", version)
	if err := os.RemoveAll(dist); err != nil { // may be left over from an attempt whose tags were deleted
		return err
	}
	if err := os.CopyFS(dist, os.DirFS(files)); err != nil {
		return err
	}
	if err := fetchTags(root, clone, version); err != nil {
		return err
	}
	_, err = fmt.Fprintf(progress, `%s is tagged here, and its files are in %s.
Nothing has been published. This does it:

	git push --atomic origin %s
`, version, dist, strings.Join(tags(version), " "))
	return err
}

// checkPreconditions returns an error if version is invalid or already tagged, or if there are
// uncommitted changes.
func checkPreconditions(root, version string) error {
	if version == "" {
		return errors.New("which version? make release VERSION=v0.12.0")
	}
	if err := checkVersion(root, version); err != nil {
		return err
	}
	existing, err := git(root, append([]string{"tag", "--list"}, tags(version)...)...)
	if err != nil {
		return err
	}
	if existing != "" {
		return fmt.Errorf("%s exists already: a published version never changes, so take the next one", strings.Fields(existing)[0])
	}
	changes, err := git(root, "status", "--porcelain")
	if err != nil {
		return err
	}
	if changes != "" {
		return fmt.Errorf("these files are not committed, and would not be in the release:\n%s", changes)
	}
	return nil
}
