package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// typos match common mistakes for which package yaml gives an obscure error.
var typos = []struct {
	line *regexp.Regexp
	hint string
}{
	{regexp.MustCompile("^ *```"), "is a Markdown fence: remove it"},
	{regexp.MustCompile(`^ *\t`), "is indented with a tab: use spaces"},
	{regexp.MustCompile(`^[^#]*[\x{a0}\x{2007}\x{202f}]`), "has a no-break space: use a plain one"},
	{regexp.MustCompile(`^[\w-]+ *(:\S|=)`), "needs a colon and a space after its key"},
	{regexp.MustCompile(`^[\w-]+: *\[([^#]*,)? *:\d`), "needs quotes around a port without a host, as in [':6379']"},
	{regexp.MustCompile(`^[\w-]+: *\[[^\]#"']*\$\{`), "has a variable, but " + noExpansion},
}

// valueError reports an invalid value in a well-formed file, so explainYAML does not look for typos.
type valueError string

func (e valueError) Error() string { return string(e) }

// explainYAML returns the message for the error of a file. It begins with the first typo in text, as
// the likely cause.
func explainYAML(text string, err error) string {
	if _, ok := errors.AsType[valueError](err); ok {
		return err.Error()
	}
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	if all, ok := errors.AsType[*yaml.TypeError](err); ok {
		message = all.Errors[0] // a repeated key has one for each pair
	}
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		for _, typo := range typos {
			if typo.line.MatchString(line) {
				return fmt.Sprintf("line %d %s (%s)", i+1, typo.hint, message)
			}
		}
	}
	return message
}

// These match the keys under which other programs configure a server.
var (
	urlPartKey = regexp.MustCompile(`(?i)^(redis)?(password|passwd|pass|auth|user|username|host|hostname|port|db|database)$`)
	addressKey = regexp.MustCompile(`(?i)^(redis)?(urls?|uri|dsn|addrs?|address|addresses|endpoints?|servers?|hosts|node)$|^redis$`)
)

// unknownKey is the error for a key that is not a setting.
func unknownKey(key string) error {
	letters := strings.NewReplacer("-", "", "_", "", " ", "")
	for _, known := range configKeys() {
		if strings.EqualFold(letters.Replace(key), letters.Replace(known)) {
			return fmt.Errorf("unknown key %q: did you mean %s?", key, known)
		}
	}
	switch name := letters.Replace(key); {
	case urlPartKey.MatchString(name):
		// With a scheme, the example's password would be masked like a real one.
		return fmt.Errorf("unknown key %q: put it in the URL under nodes, as in :password@host:6379 or user:password@host:6379/0", key)
	case addressKey.MatchString(name):
		return fmt.Errorf("unknown key %q: give the address under nodes", key)
	}
	return fmt.Errorf("unknown key %q: the keys are %s", key, strings.Join(configKeys(), ", "))
}
