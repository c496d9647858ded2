package main

import (
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// versionLine is what version prints with --json.
type versionLine struct {
	Version string `json:"version"`
	Go      string `json:"go"`
}

func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: "  redlock version",
		Args:    exactArgs(),
		RunE: func(*cobra.Command, []string) error {
			return a.print(versionLine{version(), runtime.Version()}, "redlock "+version()+"\n")
		},
	}
}

// version returns the tag or the commit that the build has recorded.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Version == "" {
		return "unknown"
	}
	return info.Main.Version
}
