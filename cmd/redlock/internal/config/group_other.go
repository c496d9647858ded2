//go:build unix && !linux

package config

// hasPrivateGroup cannot tell on this system. On macOS, for example, /etc/passwd does not list the users.
func hasPrivateGroup(string, uint32, uint32) bool { return false }
