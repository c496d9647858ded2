package cmdline

import (
	"fmt"
	"strings"
	"unicode"
)

// ShellWord quotes s, if necessary, so that a shell reads it as one word.
func ShellWord(s string) string {
	if s != "" && !strings.ContainsFunc(s, needsQuotes) {
		return s
	}
	unprintable := func(r rune) bool { return r == unicode.ReplacementChar || !unicode.IsPrint(r) }
	if !strings.ContainsFunc(s, unprintable) {
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for _, c := range []byte(s) {
		fmt.Fprintf(&b, `\x%02x`, c)
	}
	return "$'" + b.String() + "'"
}

// Assignment sets a variable in a shell. An empty value needs no quotes here, and a file of variables, such as
// Docker's, would take them literally.
func Assignment(name, value string) string {
	if value == "" {
		return name + "="
	}
	return name + "=" + ShellWord(value)
}

// needsQuotes reports whether r may have a meaning to a shell.
func needsQuotes(r rune) bool {
	plain := unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("%+,-./:=@_", r)
	return r > unicode.MaxASCII || !plain
}
