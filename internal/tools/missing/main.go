// Command missing prints those of the named Debian packages whose programs the machine lacks, on one line. The
// Makefile installs them.
package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"example.com/redlock/internal/testutil/need"
)

func main() {
	missing := slices.DeleteFunc(os.Args[1:], func(name string) bool { return !need.Missing(need.Package(name)) })
	fmt.Println(strings.Join(missing, " "))
}
