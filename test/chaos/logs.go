package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"example.com/redlock/test/internal/setup"
)

// serverLogs has what each server has printed during a run, by the name of its file.
type serverLogs map[string][]byte

// readLogs must be called before the servers are stopped, which removes their files.
func readLogs(s *setup.Setup) serverLogs {
	logs := make(serverLogs)
	for _, n := range s.Nodes {
		text, err := n.Log()
		if err != nil {
			text = fmt.Appendln(text, "the log could not be read:", err)
		}
		logs[strings.ReplaceAll(n.Name, " ", "-")+".log"] = text
	}
	return logs
}

// publish writes the logs into a folder beside the history of a failed run, and says where that is.
func (logs serverLogs) publish(base string, out io.Writer) {
	if len(logs) == 0 {
		return // the servers did not start, and the error quotes their log
	}
	dir := base + "-logs"
	err := os.MkdirAll(dir, 0o777)
	for name, text := range logs {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o666))
	}
	if err != nil {
		fmt.Fprintf(out, "     the servers' logs were not kept: %v\n", err)
		return
	}
	fmt.Fprintf(out, "     the servers' logs are in %s\n", dir)
}
