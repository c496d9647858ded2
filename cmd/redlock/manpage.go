//go:build manpage

package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"
)

// With the tag manpage the program writes its manual pages to the current folder, and main never runs. The release
// tool builds it that way. The tag keeps a Markdown parser out of the users' binary.
func init() {
	if err := writeManPages(new(app).rootCommand()); err != nil {
		fmt.Fprintln(os.Stderr, "manpage:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// writeManPages writes redlock.1, and redlock-COMMAND.1 for each command.
func writeManPages(root *cobra.Command) error {
	root.InitDefaultHelpCmd()
	root.InitDefaultVersionFlag()
	commands := append([]*cobra.Command{root}, root.Commands()...)
	for _, cmd := range commands {
		helpToMarkdown(cmd)
	}
	root.Long += "\n# COMMANDS\n"
	for _, cmd := range root.Commands() {
		root.Long += fmt.Sprintf("**%s(1)**\n: %s\n\n", pageName(cmd), cmd.Short)
	}
	for _, cmd := range commands {
		if err := writeManPage(cmd); err != nil {
			return err
		}
	}
	return nil
}

func writeManPage(cmd *cobra.Command) error {
	cmd.DisableAutoGenTag = true
	header := &doc.GenManHeader{Source: "redlock " + cmd.Root().Version}
	var page strings.Builder
	if err := doc.GenMan(cmd, header, &page); err != nil {
		return err
	}
	roff := noHyphenation + asciiHyphens.Replace(page.String())
	return os.WriteFile(pageName(cmd)+".1", []byte(roff), 0o644)
}

func pageName(cmd *cobra.Command) string {
	return strings.ReplaceAll(cmd.CommandPath(), " ", "-")
}

// noHyphenation keeps paths and names whole. cobra/doc asks for that with .nh, but groff's
// macros for manual pages undo it.
const noHyphenation = ".nr HY 0\n"

// asciiHyphens escapes the hyphens that cobra/doc leaves bare. groff may break a line at a bare one,
// or print it as U+2010, and a flag that is pasted from the page would not work.
var asciiHyphens = strings.NewReplacer(`\\`, `\\`, `\-`, `\-`, `-`, `\-`)

// helpToMarkdown rewrites the help of cmd, which is plain text, because cobra/doc reads it as
// Markdown. The examples need nothing: cobra/doc puts them in a code block.
func helpToMarkdown(cmd *cobra.Command) {
	cmd.InitDefaultHelpFlag()
	cmd.Use = cmd.Name() + escapeMarkdown(strings.TrimPrefix(cmd.UseLine(), cmd.CommandPath()))
	cmd.DisableFlagsInUseLine = true // Use has "[flags]" now
	cmd.Long = textToMarkdown(cmp.Or(cmd.Long, cmd.Short))
	cmd.Short = escapeMarkdown(cmd.Short)
	cmd.LocalFlags().VisitAll(flagToMarkdown)
}

// indentedLines matches a table or an example within a help text.
var indentedLines = regexp.MustCompile(`(?m)(^ .*\n)+`)

// textToMarkdown keeps indented lines as they are, and lets man fill the others.
func textToMarkdown(text string) string {
	text += "\n"
	var markdown strings.Builder
	done := 0
	for _, block := range indentedLines.FindAllStringIndex(text, -1) {
		markdown.WriteString(escapeMarkdown(text[done:block[0]]))
		markdown.WriteString("\n```\n" + text[block[0]:block[1]] + "```\n\n")
		done = block[1]
	}
	return markdown.String() + escapeMarkdown(text[done:])
}

// flagToMarkdown describes a flag in the words of --help, as a quote, which man indents.
func flagToMarkdown(f *pflag.Flag) {
	// Only pflag's own line says whether a default is worth showing.
	var alone pflag.FlagSet
	alone.AddFlag(f)
	_, description, _ := strings.Cut(strings.TrimSpace(alone.FlagUsages()), "  ")

	// cobra/doc prints DefValue after the name. "--wait=0s" would mislead: the default is no limit.
	placeholder, _ := pflag.UnquoteUsage(f)
	f.DefValue = cmp.Or(f.NoOptDefVal, placeholder)
	f.Usage = "\n> " + escapeMarkdown(strings.TrimSpace(description))
}

// markup matches every character that a backslash can escape in the Markdown of cobra/doc.
var markup = regexp.MustCompile("[\\\\`*_{}\\[\\]()#+\\-.!:|&<>~]")

func escapeMarkdown(text string) string { return markup.ReplaceAllString(text, `\$0`) }
