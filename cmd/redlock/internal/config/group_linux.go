package config

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"syscall"
)

// hasPrivateGroup reports whether a file's group permissions are known to apply to its owner alone.
// With an ACL they do not, because they are then the mask for every user and group that the ACL names.
func hasPrivateGroup(path string, uid, gid uint32) bool {
	_, err := syscall.Getxattr(path, "system.posix_acl_access", nil)
	return err == syscall.ENODATA && onlyMember(os.DirFS("/"), uid, gid)
}

// The columns of /etc/passwd and /etc/group.
const (
	userName, userID, userGroup = 0, 2, 3
	groupID, groupMembers       = 2, 3
)

// onlyMember reports whether gid is the primary group of uid and has no other members.
func onlyMember(root fs.FS, uid, gid uint32) bool {
	user, group := onlyEntry(root, "etc/passwd", userGroup, gid), onlyEntry(root, "etc/group", groupID, gid)
	if user == nil || group == nil || !accountsAreLocal(root) {
		return false
	}
	return user[userID] == fmt.Sprint(uid) && (group[groupMembers] == "" || group[groupMembers] == user[userName])
}

// accountsAreLocal reports whether the host uses no directory service such as LDAP, whose users cannot be listed.
// The source "systemd" counts as local, because it is enabled almost everywhere.
func accountsAreLocal(root fs.FS) bool {
	nss, err := fs.ReadFile(root, "etc/nsswitch.conf")
	sources := regexp.MustCompile(`(?m)^\s*(?:passwd|group|initgroups)\s*:([^#\n]*)`)
	local := regexp.MustCompile(`^(files|compat|systemd|\[[^]]*]|\s)*$`)
	for _, m := range sources.FindAllSubmatch(nss, -1) {
		if !local.Match(m[1]) {
			return false
		}
	}
	return err == nil || os.IsNotExist(err)
}

// onlyEntry returns the fields of the one entry with gid in the given column, or nil if there may be more or none.
func onlyEntry(root fs.FS, file string, column int, gid uint32) (entry []string) {
	text, err := fs.ReadFile(root, file)
	for line := range strings.Lines(string(text)) {
		switch fields := strings.Split(strings.TrimSpace(line), ":"); {
		case line == "\n" || line[0] == '#':
		case err != nil || len(fields) < 4 || line[0] == '+': // "+" includes entries from NIS
			return nil
		case strings.TrimLeft(fields[column], " 0") == strings.TrimLeft(fmt.Sprint(gid), "0"):
			if entry != nil {
				return nil
			}
			entry = fields
		}
	}
	return entry
}
