//go:build !unix

package config

import "io/fs"

// distrustFile says why a configuration file is not to be trusted, or "".
// Ownership is not checked on this system.
func distrustFile(fs.FileInfo) string { return "" }
