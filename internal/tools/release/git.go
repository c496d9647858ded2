package main

import (
	"bytes"
	"fmt"
	"os/exec"
	"strings"
)

// git runs git in dir and returns what it prints.
func git(dir string, args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Dir = dir
	return output(cmd)
}

// output runs cmd and returns its standard output. If cmd fails, the error includes everything that it printed.
func output(cmd *exec.Cmd) (string, error) {
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", strings.Join(cmd.Args, " "), err, out.Bytes(), stderr.Bytes())
	}
	return strings.TrimRight(out.String(), "\n"), nil
}

// cloneHead clones the commit that root has checked out, and copies root's user.name and user.email.
func cloneHead(root, clone string) error {
	head, err := git(root, "rev-parse", "HEAD")
	if err != nil {
		return err
	}
	if _, err := git(root, "clone", "--quiet", "--shared", "--no-checkout", ".", clone); err != nil {
		return err
	}
	for _, key := range []string{"user.name", "user.email"} {
		if value, err := git(root, "config", key); err == nil {
			if _, err := git(clone, "config", key, value); err != nil {
				return err
			}
		}
	}
	_, err = git(clone, "checkout", "--quiet", "--detach", head)
	return err
}

// tags returns the git tag of each shipped module, such as v0.12.0 and postgres/v0.12.0.
func tags(version string) []string {
	var list []string
	for _, dir := range shipped {
		list = append(list, strings.TrimPrefix(dir+"/", "./")+version)
	}
	return list
}

func commitAndTag(clone, version string) error {
	subject := "release " + version
	if _, err := git(clone, "commit", "--quiet", "--no-verify", "--all", "--message", subject); err != nil {
		return err
	}
	for _, tag := range tags(version) {
		if _, err := git(clone, "tag", "--annotate", "--message", subject, tag); err != nil {
			return err
		}
	}
	return nil
}

// fetchTags atomically fetches the tags of version from clone into root.
func fetchTags(root, clone, version string) error {
	args := []string{"fetch", "--quiet", "--atomic", "--no-tags", clone}
	for _, tag := range tags(version) {
		args = append(args, "refs/tags/"+tag+":refs/tags/"+tag)
	}
	_, err := git(root, args...)
	return err
}
