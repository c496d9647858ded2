package netns

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// namespace is an open network namespace.
type namespace struct{ *os.File }

// path is how other programs open the namespace. After Close it leads nowhere.
func (ns namespace) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), ns.Fd()) }

// command returns a command line that runs argv in the namespace, or not at all.
func (ns namespace) command(argv ...string) []string {
	return append([]string{"nsenter", "--net=" + ns.path(), "--"}, argv...)
}

func (ns namespace) ip(commands ...string) error {
	return ns.run(strings.Join(commands, "\n"), "ip", "-batch", "-")
}

func (ns namespace) nft(script string) error { return ns.run(script, "nft", "--file", "-") }

func (ns namespace) run(input string, argv ...string) error {
	line := ns.command(argv...)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Stdin = strings.NewReader(input + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("netns: %s %q: %w: %s", argv[0], input, err, out)
	}
	return nil
}
