package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"example.com/redlock/cmd/redlock/internal/exit"
)

// readConfig reads the file of --config, or else the first of l.Paths that exists and can be trusted. It also
// returns the path by which it has opened the file, or "" if there is none.
func (l Loader) readConfig(given func(flag string) bool) (Config, string, error) {
	if l.Flags.file != "" {
		text, untrusted, err := readFile(l.Flags.file, l.trust())
		switch {
		case err != nil:
			return Config{}, "", exit.Configf("%v", err)
		case untrusted != "":
			// Ignoring an explicitly named file could make us use different locks than intended.
			return Config{}, "", exit.Configf("%s is not used: it is %s", l.Flags.file, untrusted)
		}
		c, err := l.parseAndWarn(l.Flags.file, text, given)
		return c, l.Flags.file, err
	}
	for i, path := range l.Paths {
		if inInaccessibleDir(path) {
			continue
		}
		text, untrusted, err := readFile(path, l.trust()) // use the relative path, because a parent directory may be inaccessible
		path = forMessages(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			l.reportNearMisses(path)
			continue
		case errors.Is(err, fs.ErrPermission) && l.SkipUnreadable:
			l.ignore(path, "you may not read it")
			continue
		case errors.Is(err, fs.ErrPermission):
			// The file may set the nodes or the namespace, so without it we might use different locks.
			return Config{}, "", exit.Configf("you may not read %s, which may set the nodes or the namespace: "+
				"ask for read permission, or pass your own file with --config", path)
		case err != nil:
			return Config{}, "", exit.Configf("%v", err)
		case untrusted != "":
			l.ignore(path, "it is "+untrusted)
			continue
		}
		c, err := l.parseAndWarn(path, text, given)
		return c, l.Paths[i], err
	}
	for _, path := range l.UntrustedPaths {
		if _, err := os.Stat(path); err == nil {
			l.ignore(forMessages(path), "any user of this machine may have created it")
		}
	}
	return Config{}, "", nil
}

// parseAndWarn is parseConfig for the first reading of a file, which also warns of likely mistakes.
func (l Loader) parseAndWarn(path string, text []byte, given func(flag string) bool) (Config, error) {
	c, err := parseConfig(path, text)
	if err == nil {
		l.warnOfFile(path, text, given)
	}
	return c, err
}

// forMessages returns the absolute path of a file that the user has not named.
func forMessages(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// trust says who may be able to write a configuration file. The file names the nodes, so its author decides whom the
// lock excludes. A file that everybody may write is never trusted.
type trust int

const (
	// youOrRoot is for a file that we have found: anyone may have left it in the working directory.
	youOrRoot trust = iota
	// ownerAndGroup is for a file that the user has named. In a container it often belongs to another user, such as
	// the developer on the host or an agent that writes secrets.
	ownerAndGroup
)

// trust returns the rule for the file that l reads.
func (l Loader) trust() trust {
	if l.Flags.file != "" {
		return ownerAndGroup
	}
	return youOrRoot
}

// readFile reads a configuration file, unless it is writable by users whom writers does not trust. untrusted says why
// the file was not read.
func readFile(path string, writers trust) (text []byte, untrusted string, err error) {
	// Without O_NONBLOCK, opening a named pipe would block until it has a writer.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrPermission) {
		if info, statErr := os.Stat(path); statErr == nil && whyUntrusted(path, info, writers) != "" {
			return nil, whyUntrusted(path, info, writers), nil
		}
	}
	if err != nil {
		return nil, "", err
	}
	defer f.Close()
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, "", err
	case !info.Mode().IsRegular():
		return nil, "not a regular file", nil
	}
	// Only Linux uses this path. It names the open file, even if that has just been replaced.
	if why := whyUntrusted(fmt.Sprint("/proc/self/fd/", f.Fd()), info, writers); why != "" {
		return nil, why, nil
	}
	text, err = readAtMost(f, path, maxConfigBytes)
	return text, "", err
}

// inInaccessibleDir reports whether the user may not enter the folder of path, as after sudo -u in
// another user's home. No file in there can be meant for this user.
func inInaccessibleDir(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrPermission)
}

// reportNearMisses reports what may have been meant as the missing file at path. A .yml file is not read, because it
// may belong to another program.
func (l Loader) reportNearMisses(path string) {
	if _, err := os.Lstat(path); err == nil {
		l.ignore(path, "it is a broken symbolic link")
	}
	other := strings.TrimSuffix(path, ".yaml") + ".yml"
	if _, err := os.Stat(other); err == nil {
		l.ignore(other, "its name must end in .yaml")
	}
}

// ignore reports a file that was found but is not used. It suggests --config only where that would help.
func (l Loader) ignore(path, because string) {
	remedy := ""
	switch _, untrusted, err := readFile(path, ownerAndGroup); {
	case err == nil && untrusted == "":
		remedy = "if you trust it, pass it with --config"
	case errors.Is(err, fs.ErrPermission):
		remedy = "pass a file that you may read with --config"
	}
	l.OnIgnoredFile(path, because, remedy)
}
