package config

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/fstest"
)

func TestOnlyMember(t *testing.T) {
	const (
		passwd, group, nss = "etc/passwd", "etc/group", "etc/nsswitch.conf"
		ann                = "# users\nroot:x:0:0::/root:/bin/sh\n\nann:x:1000:2000:Room #1:/home/ann:/bin/sh\n"
	)
	for name, c := range map[string]struct {
		file, text string // without text, the file is missing
		want       bool
	}{
		"private group":            {want: true},
		"owner is listed":          {group, "ann:x:2000:ann", true},
		"supplementary member":     {group, "ann:x:2000:ann,bob", false},
		"second group with the id": {group, "ann:x:2000:\nteam:x:2000:bob", false},
		"primary member":           {passwd, ann + "bob:x:1001:2000:::", false},
		"padded id":                {passwd, ann + "bob:x:1001:02000:::", false},
		"no members":               {passwd, "ann:x:1000:100:::", false},
		"unknown owner":            {passwd, "root:x:0:0:::", false},
		"unknown group":            {group, "root:x:0:", false},
		"no passwd file":           {passwd, "", false},
		"no group file":            {group, "", false},
		"malformed entry":          {passwd, ann + "bob:x", false},
		"NIS users":                {passwd, ann + "+::0:0:::", false},
		"NIS groups":               {group, "ann:x:2000:\n+:::", false},
		"no nsswitch.conf":         {nss, "", true},
		"local sources":            {nss, "passwd: compat # ldap\ngroup: files [SUCCESS=merge] systemd", true},
		"remote users":             {nss, "passwd: files sss", false},
		"remote groups":            {nss, " group :files [NOTFOUND=continue]ldap", false},
		"remote memberships":       {nss, "initgroups: winbind", false},
	} {
		root := fstest.MapFS{
			passwd: {Data: []byte(ann)},
			group:  {Data: []byte("users:x:100:ann,bob\nann:x:2000:\n")},
			nss:    {Data: []byte("passwd: files systemd\ngroup: files\nnetgroup: nis\n")},
		}
		delete(root, c.file)
		if c.text != "" {
			root[c.file] = &fstest.MapFile{Data: []byte(c.text)}
		}
		if got := onlyMember(root, 1000, 2000); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestGroupWritableFile(t *testing.T) {
	if !onlyMember(os.DirFS("/"), uint32(os.Geteuid()), uint32(os.Getegid())) {
		t.Skip("this user has no private group")
	}
	// The result of setfacl -m u:65534:rw: a version, then each entry's permissions, tag and id.
	acl, _ := binary.Append(nil, binary.LittleEndian,
		[]uint32{2, 6<<16 | 0x01, 0, 6<<16 | 0x02, 65534, 4<<16 | 0x04, 0, 6<<16 | 0x10, 0, 4<<16 | 0x20, 0})
	for name, c := range map[string]struct {
		change func(path string) error
		read   bool
	}{
		"private group": {func(string) error { return nil }, true},
		"another group": {func(p string) error { return os.Chown(p, -1, 54321) }, false},
		"world":         {func(p string) error { return os.Chmod(p, 0o666) }, false},
		"ACL":           {func(p string) error { return syscall.Setxattr(p, "system.posix_acl_access", acl, 0) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "redlock.yaml")
			if err := os.WriteFile(path, []byte("nodes: a:1\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Chmod(path, 0o664); err != nil {
				t.Fatal(err)
			}
			switch err := c.change(path); {
			case errors.Is(err, syscall.EPERM), errors.Is(err, syscall.ENOTSUP):
				t.Skip("this case needs root, or a file system with ACLs:", err)
			case err != nil:
				t.Fatal(err)
			}
			if text, why, err := readFile(path, youOrRoot); err != nil || (why == "") != c.read || (len(text) > 0) != c.read {
				t.Errorf("readFile returned the text %q, the objection %q and the error %v, want no error, and the file to be read: %t",
					text, why, err, c.read)
			}
		})
	}
}
