//go:build !unix

package config

import "io/fs"

// whyUntrusted says why a configuration file is not to be trusted, or "".
// Ownership is not checked on this system.
func whyUntrusted(fs.FileInfo, trust) string { return "" }
