package mutant

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// chosenEnv names the mutant that a binary of a schema runs. Without it the code is the original.
const chosenEnv = "PLANTED_MUTANT"

// schema holds many mutants in one program: the technique is known as mutant schemata.
// Its keys are the paths of the files that they change.
//
// A changed function f keeps its place under the name mutant0_f. The end of its file gets
// the mutants' forms of it, and a new f that chooses:
//
//	func f(p0 int) error {
//		switch chosenMutant {
//		case "no-undo":
//			return mutant1_f(p0)
//		default:
//			return mutant0_f(p0)
//		}
//	}
type schema map[string]*schemaFile

type schemaFile struct {
	original *goFile
	forms    map[int][]form // by the function's index in original.funcs
}

// form is a function as a mutant has it.
type form struct {
	mutant string
	function
}

// add takes in a mutant, given as its files before and after planting.
// It reports false, and changes nothing, if a schema cannot express the mutant.
func (s schema) add(name string, original, planted map[string]string) bool {
	added := schema{}
	for file := range planted {
		f, ok := compare(name, original[file], planted[file])
		if !ok {
			return false
		}
		added[file] = f
	}
	for file, f := range added {
		if s[file] == nil {
			s[file] = f
			continue
		}
		for i, forms := range f.forms {
			s[file].forms[i] = append(s[file].forms[i], forms...)
		}
	}
	return true
}

// compare finds the functions of one file that a mutant changes. It reports false if anything
// else differs, or if one of them cannot be called through another function.
func compare(mutant, original, planted string) (*schemaFile, bool) {
	before, err := parseGo(original)
	if err != nil {
		return nil, false
	}
	after, err := parseGo(planted)
	if err != nil || !slices.Equal(before.outsideBodies(), after.outsideBodies()) {
		return nil, false
	}
	forms := map[int][]form{}
	for i, right := range before.funcs {
		wrong := after.funcs[i]
		if right.body() == wrong.body() {
			continue
		}
		if !right.canForward() || !wrong.canForward() {
			return nil, false
		}
		forms[i] = []form{{mutant, wrong}}
	}
	return &schemaFile{before, forms}, true
}

// sources returns the text of each changed file, and of one new file in each of their packages.
func (s schema) sources() map[string]string {
	const chosen = "package %s\n\nimport \"os\"\n\nvar chosenMutant = os.Getenv(%q)\n"
	sources := map[string]string{}
	for file, f := range s {
		sources[file] = f.source(path.Base(file))
		sources[path.Join(path.Dir(file), "chosenmutant.go")] = fmt.Sprintf(chosen, f.original.pkg, chosenEnv)
	}
	return sources
}

// source returns the file with all forms. The original code keeps its line numbers.
// Compiler errors and stack traces in a form name its mutant.
func (f *schemaFile) source(base string) string {
	var kept, choosers, forms strings.Builder
	text := f.original.text
	copied := 0
	for _, i := range slices.Sorted(maps.Keys(f.forms)) {
		fn := f.original.funcs[i]
		kept.WriteString(text[copied:offset(fn.decl.Pos())])
		kept.WriteString(fn.renamed(formName(fn, 0)))
		copied = offset(fn.decl.End())
		choosers.WriteString(chooser(fn, f.forms[i]))
		for n, form := range f.forms[i] {
			fmt.Fprintf(&forms, "\n//line %s (mutant %s):%d\n%s\n", base, form.mutant, form.line(), form.renamed(formName(fn, n+1)))
		}
	}
	return kept.String() + text[copied:] + choosers.String() + forms.String()
}

// chooser returns the function that takes the name of fn, and calls the chosen mutant's form.
func chooser(fn function, forms []form) string {
	var cases strings.Builder
	for n, form := range forms {
		fmt.Fprintf(&cases, "case %q:\n%s\n", form.mutant, fn.forwardTo(formName(fn, n+1)))
	}
	return fmt.Sprintf("\n%s {\nswitch chosenMutant {\n%sdefault:\n%s\n}\n}\n", fn.header(), &cases, fn.forwardTo(formName(fn, 0)))
}

// formName names the nth form of fn. Form 0 is the original.
func formName(fn function, n int) string {
	return fmt.Sprintf("mutant%d_%s", n, fn.decl.Name.Name)
}
