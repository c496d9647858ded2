package main

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// printable is a name for a sentence: quoted only if it would not read well.
func printable(name string) string {
	if quoted := strconv.Quote(name); quoted != `"`+name+`"` || strings.Contains(name, " ") {
		return quoted
	}
	return name
}

// escape returns line with Go's escapes for all that cannot be shown. Input that a message
// repeats could otherwise control the terminal, or forge a line of a log.
func escape(line string) string {
	var b strings.Builder
	for char := range strings.SplitSeq(line, "") {
		r, _ := utf8.DecodeRuneInString(char)
		if r == utf8.RuneError || !strconv.IsPrint(r) {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		b.WriteString(char)
	}
	return b.String()
}
