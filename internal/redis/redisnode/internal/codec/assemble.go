package codec

import (
	"cmp"
	"embed"
	"strings"
	"unicode"
)

//go:embed scripts/*.lua
var scripts embed.FS

// assembler joins Lua files into the text of one script.
//
// A server runs the whole text of a script at each call, so every local that names a constant would
// cost time in every lock operation. Comments would cost bandwidth. The assembler therefore
//
//   - drops comments and indentation,
//   - drops each unindented line "local UPPER_CASE = literal", and writes the literal wherever the
//     name is used, and
//   - joins string literals that are concatenated: 'a' .. 'b' becomes 'ab'.
//
// The files are valid Lua, and mean the same without these steps. The assembler does not parse them, so
// no string literal may contain "--" or the name of a constant. It keeps all line breaks, so the line
// number in a server's error refers to the joined files.
type assembler struct {
	text      strings.Builder
	constants map[string]string // the literals, by name
}

// assemble returns the script that consists of the named files.
func assemble(names ...string) *assembler {
	a := &assembler{constants: map[string]string{}}
	for _, name := range names {
		file, err := scripts.ReadFile("scripts/" + name + ".lua")
		if err != nil {
			panic(err) // it is part of this package
		}
		for line := range strings.Lines(string(file)) {
			a.addLine(line)
		}
	}
	return a
}

func (a *assembler) addLine(line string) {
	code, _, _ := strings.Cut(line, "--")
	if name, value, ok := cutConstant(code); ok {
		a.constants[name] = a.expand(value)
	} else {
		a.text.WriteString(a.expand(code))
	}
	a.text.WriteByte('\n')
}

// cutConstant takes the declaration of a constant apart. The name of a constant is in upper case and
// has an underscore, unlike KEYS and ARGV.
func cutConstant(code string) (name, value string, ok bool) {
	declaration, isLocal := strings.CutPrefix(code, "local ")
	name, value, hasValue := strings.Cut(declaration, " = ")
	return name, value, isLocal && hasValue && strings.Contains(name, "_") && name == strings.ToUpper(name)
}

// expand returns code with the constants replaced by their literals. It delays a program's first
// lock, so it looks only at the words that have an underscore.
func (a *assembler) expand(code string) string {
	code = strings.TrimSpace(code)
	var done string
	for {
		underscore := strings.IndexByte(code, '_')
		if underscore < 0 {
			return strings.ReplaceAll(done+code, "' .. '", "")
		}
		before := strings.TrimRightFunc(code[:underscore], inName)
		after := strings.TrimLeftFunc(code[underscore:], inName)
		word := code[len(before) : len(code)-len(after)]
		done += before + cmp.Or(a.constants[word], word)
		code = after
	}
}

func inName(r rune) bool { return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) }
