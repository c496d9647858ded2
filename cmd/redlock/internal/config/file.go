package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"example.com/redlock/cmd/redlock/internal/exit"
)

// readConfig reads the file of --config, or else the first of l.Paths that exists and can be trusted.
func (l Loader) readConfig() (Config, error) {
	if l.Flags.file != "" {
		text, distrust, err := readFile(l.Flags.file)
		switch {
		case err != nil:
			return Config{}, exit.Configf("%v", err)
		case distrust != "":
			// If we ignored a file that was asked for, we would lock elsewhere.
			return Config{}, exit.Configf("%s is not used: it is %s", l.Flags.file, distrust)
		}
		return parseConfig(l.Flags.file, text)
	}
	for _, path := range l.Paths {
		if inClosedFolder(path) {
			continue
		}
		text, distrust, err := readFile(path) // by its relative path: a folder above may be closed
		if abs, err := filepath.Abs(path); err == nil {
			path = abs // for messages: the user has not named the file
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
			l.warnOfYML(path)
			continue
		case errors.Is(err, fs.ErrPermission) && l.SkipUnreadable:
			l.Log.Warn("configuration file ignored", "file", path, "because", "you may not read it")
			continue
		case errors.Is(err, fs.ErrPermission):
			// It may name other nodes, or a namespace. Without it we might lock elsewhere.
			return Config{}, exit.Configf("you may not read %s, which may set the nodes or the namespace: "+
				"ask for read permission, or pass your own file with --config", path)
		case err != nil:
			return Config{}, exit.Configf("%v", err)
		case distrust != "":
			l.Log.Warn("configuration file ignored", "file", path, "because", "it is "+distrust)
			continue
		}
		return parseConfig(path, text)
	}
	return Config{}, nil
}

// readFile reads a configuration file, unless somebody else could have written it. The file names
// the nodes, so its author decides whom the lock excludes. distrust says why the file was not read.
func readFile(path string) (text []byte, distrust string, err error) {
	// Opening a pipe would wait for somebody to write to it.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrPermission) {
		if info, statErr := os.Stat(path); statErr == nil && distrustFile(info) != "" {
			return nil, distrustFile(info), nil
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
	case distrustFile(info) != "":
		return nil, distrustFile(info), nil
	}
	text, err = readAtMost(f, path, maxConfigBytes)
	return text, "", err
}

// inClosedFolder reports whether the user may not enter the folder of path, as after sudo -u in
// another user's home. No file in there can be meant for this user.
func inClosedFolder(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrPermission)
}

// warnOfYML warns of a .yml file in place of the missing path. That file is not read: it may belong
// to another program.
func (l Loader) warnOfYML(path string) {
	other := strings.TrimSuffix(path, ".yaml") + ".yml"
	if _, err := os.Stat(other); err == nil {
		l.Log.Warn("configuration file ignored", "file", other, "because", "its name must end in .yaml")
	}
}
