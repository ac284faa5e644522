package main

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/cli"
)

const referenceIntroduction = `# Command reference

This page is generated from the commands, and has the text of ` + "`kuberelay COMMAND --help`" + ` and the man pages. Each option is shown with its default.
`

// reference renders the pages as one page of Markdown.
func reference(all []page) string {
	var b strings.Builder
	b.WriteString(referenceIntroduction)
	shared := findSharedOptions(all)
	for _, p := range all {
		p.markdown(&b, shared)
	}
	shared.markdown(&b)
	return b.String()
}

// markdown writes the page as a section. Its anchor is the page's name.
func (p page) markdown(b *strings.Builder, shared sharedOptions) {
	fmt.Fprintf(b, "\n## %s\n", p.command)
	codeBlock(b, p.help.Usage)
	for paragraph := range strings.SplitSeq(p.help.Long, "\n\n") {
		if strings.HasPrefix(paragraph, "  ") {
			codeBlock(b, paragraph)
		} else {
			fmt.Fprintf(b, "\n%s\n", markdownText(paragraph))
		}
	}
	if len(p.help.Commands) > 0 {
		b.WriteString("\n| Command | Purpose |\n|---|---|\n")
	}
	for _, c := range p.help.Commands {
		if c.Name() != "help" {
			fmt.Fprintf(b, "| [`%s`](#%s) | %s |\n", c.Name(), pageName(c), markdownText(c.Short))
		}
	}
	for _, g := range p.help.Options {
		fmt.Fprintf(b, "\n%s:\n\n", markdownText(g.Heading))
		var elsewhere []string
		for _, f := range g.Flags {
			if shared.has(f) {
				elsewhere = append(elsewhere, "`--"+f.Name+"`")
			} else {
				b.WriteString(optionItem(f))
			}
		}
		if len(elsewhere) > 0 {
			fmt.Fprintf(b, "- %s: See [Shared options](#shared-options).\n", strings.Join(elsewhere, ", "))
		}
	}
	if p.help.Examples != "" {
		b.WriteString("\nExamples:\n")
		codeBlock(b, p.help.Examples)
	}
}

// optionItem returns a flag's line in a list.
func optionItem(f *pflag.Flag) string {
	return fmt.Sprintf("- `%s`: %s\n", cli.Option(f), markdownText(f.Usage))
}

func codeBlock(b *strings.Builder, text string) {
	fmt.Fprintf(b, "\n```\n%s\n```\n", strings.Trim(text, "\n"))
}

// markdownText returns text on one line, escaped so that Markdown shows it unchanged.
func markdownText(s string) string {
	return strings.NewReplacer("\n", " ", `\`, `\\`, "`", "\\`", "*", `\*`, "_", `\_`, "[", `\[`, "<", `\<`, "|", `\|`, "~", `\~`, "$", `\$`).Replace(s)
}
