package main

import (
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/cli"
)

// page is a manual page of section 1.
type page struct {
	name, short   string
	command       string // as it is typed
	version, date string
	help          cli.Help
	also          []string // other pages
}

// roff renders the page with the macros of man(7).
func (p page) roff() string {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH %s 1 \"%s\" \"kuberelay %s\" \"User Commands\"\n", strings.ToUpper(p.name), p.date, escape(p.version))
	fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n", escape(p.name), escape(p.short))
	fmt.Fprintf(&b, ".SH SYNOPSIS\n.B %s\n", escape(p.help.Usage))
	description, exit := p.paragraphs()
	b.WriteString(".SH DESCRIPTION\n")
	prose(&b, description)
	if len(p.help.Commands) > 0 {
		b.WriteString(".SH COMMANDS\n")
	}
	for _, c := range p.help.Commands {
		entry(&b, c.Name(), c.Short)
	}
	for _, g := range p.help.Options {
		fmt.Fprintf(&b, ".SH %s\n", escape(strings.ToUpper(g.Heading)))
		for _, f := range g.Flags {
			entry(&b, cli.Option(f), f.Usage)
		}
	}
	if len(exit) > 0 {
		b.WriteString(".SH EXIT STATUS\n")
		prose(&b, exit)
	}
	p.files(&b)
	if p.help.Examples != "" {
		b.WriteString(".SH EXAMPLES\n")
		verbatim(&b, p.help.Examples)
	}
	b.WriteString(".SH SEE ALSO\n")
	for i, name := range p.also {
		comma := ","
		if i == len(p.also)-1 {
			comma = ""
		}
		fmt.Fprintf(&b, ".BR %s (1)%s\n", escape(name), comma)
	}
	return b.String()
}

// paragraphs separates the description of the command from that of its exit
// code.
func (p page) paragraphs() (description, exit []string) {
	for paragraph := range strings.SplitSeq(p.help.Long, "\n\n") {
		if strings.HasPrefix(paragraph, "The exit code is ") {
			exit = append(exit, paragraph)
		} else {
			description = append(description, paragraph)
		}
	}
	return description, exit
}

// files lists the files that options name by default.
func (p page) files(b *strings.Builder) {
	heading := ".SH FILES\n"
	for _, g := range p.help.Options {
		for _, f := range g.Flags {
			if !strings.HasPrefix(f.DefValue, "/etc/") && !strings.HasPrefix(f.DefValue, "/run/") {
				continue
			}
			b.WriteString(heading)
			heading = ""
			entry(b, f.DefValue, "The default of --"+f.Name+".")
		}
	}
}

// prose writes paragraphs; indented ones are kept as they are.
func prose(b *strings.Builder, paragraphs []string) {
	for i, paragraph := range paragraphs {
		if i > 0 {
			b.WriteString(".PP\n")
		}
		if strings.HasPrefix(paragraph, "  ") {
			verbatim(b, paragraph)
			continue
		}
		for line := range strings.SplitSeq(paragraph, "\n") {
			fmt.Fprintln(b, escape(line))
		}
	}
}

func verbatim(b *strings.Builder, text string) {
	b.WriteString(".nf\n")
	for line := range strings.SplitSeq(strings.Trim(text, "\n"), "\n") {
		if line == "" {
			b.WriteString(".sp\n")
			continue
		}
		fmt.Fprintln(b, escape(line))
	}
	b.WriteString(".fi\n")
}

// entry writes a term, with its meaning below.
func entry(b *strings.Builder, term, meaning string) {
	fmt.Fprintf(b, ".TP\n.B %s\n%s\n", escape(term), escape(meaning))
}

// escape escapes text so that roff prints it unchanged.
func escape(s string) string {
	s = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`, `"`, `\(dq`,
		"…", `\[u2026]`, "→", `\[u2192]`).Replace(s)
	if strings.HasPrefix(s, ".") {
		s = `\&` + s
	}
	return s
}
