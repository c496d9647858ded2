package ui

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/shared/nodetext"
)

const repository = "../../../.."

// Scripts match the names in the manual, and an event is named by its message. So rewording one of those breaks scripts.
func TestDocumentedEventsAreLogged(t *testing.T) {
	messages := loggedMessages(t)
	_, section, _ := strings.Cut(readFile(t, repository+"/docs/json.md"), "\n## Events\n")
	// An event begins a row of the table, or is followed by its fields in parentheses.
	events := regexp.MustCompile("(?m)^\\| `([a-z ]+)`|`([a-z ]+)`\\s\\(`").FindAllStringSubmatch(section, -1)
	if len(events) == 0 {
		t.Fatal("found no events in docs/json.md")
	}
	for _, match := range events {
		if name := match[1] + match[2]; !messages[name] {
			t.Errorf("docs/json.md has the event %q, but nothing logs it", name)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// notInCommand matches the directories whose code never writes to the command's log.
var notInCommand = regexp.MustCompile(`^(\.\w+|bin|contrib|examples|once|test|testdata|testkit|testutil|tools)$`)

// loggedMessages returns the constant messages that the library and the command log, without prefixes.
func loggedMessages(t *testing.T) map[string]bool {
	messages := make(map[string]bool)
	positions := token.NewFileSet()
	err := filepath.WalkDir(repository, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && notInCommand.MatchString(entry.Name()):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(positions, path, nil, 0)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			if text, ok := constantText(messageArgument(node), file); ok {
				messages[nodetext.Bare(text)] = true
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return messages
}

// logFunctions has the index of the message among the arguments of each function that logs or defines one. The
// functions of package slog are missing, because the command does not set the default logger.
var logFunctions = map[*regexp.Regexp]int{
	regexp.MustCompile(`(\blog|[lL]ogger|Log)(\(.*\))?\.(Debug|Info|Warn|Error)$|\.log$|^define$`):           0,
	regexp.MustCompile(`(\blog|[lL]ogger|Log)(\(.*\))?\.(Debug|Info|Warn|Error)Context$|\.warnEvenIfQuiet$`): 1,
	regexp.MustCompile(`(\blog|[lL]ogger|Log)(\(.*\))?\.Log(Attrs)?$`):                                       2,
}

// messageArgument returns the message if node is a call that logs one, and otherwise nil.
func messageArgument(node ast.Node) ast.Expr {
	if call, ok := node.(*ast.CallExpr); ok {
		for function, i := range logFunctions {
			if i < len(call.Args) && function.MatchString(types.ExprString(call.Fun)) {
				return call.Args[i]
			}
		}
	}
	return nil
}

// constantText returns the value of e if it consists of string literals and constants that file declares.
func constantText(e ast.Expr, file *ast.File) (text string, ok bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(e.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		left, leftOK := constantText(e.X, file)
		right, rightOK := constantText(e.Y, file)
		return left + right, leftOK && rightOK
	case *ast.Ident:
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.ValueSpec); ok && len(spec.Values) == 1 && spec.Names[0].Name == e.Name {
				return constantText(spec.Values[0], file)
			}
		}
	}
	return "", false
}

func TestALateLineShowsItsTimeLikeOtherOutput(t *testing.T) {
	var line strings.Builder
	at := time.Now()
	new(Console).newLogger(&line).Warn("redlock: earlier: waiting", "at", at)
	if !strings.Contains(line.String(), TimeText(at)) {
		t.Errorf("%q lacks %s", &line, TimeText(at))
	}
}

func TestALateEventKeepsItsName(t *testing.T) {
	for message, want := range map[string]string{
		fmt.Sprintf(nodetext.LogRestarted, "45 s"): "node does not vote, because it may have forgotten leases",
		"redlock: still waiting for a lock":        "still waiting for a lock",
	} {
		for _, message := range []string{message, "redlock: earlier: " + nodetext.Bare(message)} {
			if got := nodetext.Event(message); got != want {
				t.Errorf("%q has the event name %q, want %q", message, got, want)
			}
		}
	}
}
