package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/kuberelay/kuberelay/cli/internal/command"
)

// Widths of help texts. Longer lines are hard to read.
const (
	defaultWidth = 80
	widestWidth  = 100
)

// Help holds the sections of a command's help, in kubectl's order.
type Help struct {
	Long     string // paragraphs; indented lines are verbatim
	Examples string
	Commands []*cobra.Command // the most common first
	Options  []OptionGroup
	Usage    string // one line
}

// OptionGroup is the flags below one heading.
type OptionGroup struct {
	Heading string
	Flags   []*pflag.Flag
}

// HelpOf returns the help of one of [Command]'s commands.
func HelpOf(cmd *cobra.Command) Help {
	h := Help{
		Long:     cmd.Long,
		Examples: strings.ReplaceAll(cmd.Example, "COMMAND", cmd.CommandPath()),
		Options:  groups(cmd),
		Usage:    useLine(cmd),
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() || sub.Name() == "help" {
			h.Commands = append(h.Commands, sub)
		}
	}
	// cobra's own command "help" has no position, and comes last.
	position := func(c *cobra.Command) string { return cmp.Or(c.Annotations[command.PositionOf], "last") }
	slices.SortStableFunc(h.Commands, func(a, b *cobra.Command) int { return strings.Compare(position(a), position(b)) })
	return h
}

func writeHelp(cmd *cobra.Command, _ []string) {
	w := cmd.OutOrStdout()
	width := textWidth(w)
	h := HelpOf(cmd)
	fmt.Fprintln(w, h.Long)
	if h.Examples != "" {
		fmt.Fprint(w, "\nExamples:\n", indent(h.Examples))
	}
	heading := ""
	for _, sub := range h.Commands {
		if next := cmp.Or(sub.Annotations[command.HeadingOf], heading); next != heading {
			heading = next
			fmt.Fprintf(w, "\n%s:\n", heading)
		}
		fmt.Fprintf(w, "  %-13s%s\n", sub.Name(), sub.Short)
	}
	for _, g := range h.Options {
		fmt.Fprintf(w, "\n%s:\n", g.Heading)
		for i, f := range g.Flags {
			if i > 0 {
				fmt.Fprintln(w)
			}
			writeFlag(w, f, width)
		}
	}
	fmt.Fprintf(w, "\nUsage:\n  %s\n", h.Usage)
	if len(h.Commands) > 0 {
		fmt.Fprintf(w, "\nUse \"%s COMMAND --help\" for more information about a command.\n", cmd.CommandPath())
	}
}

func useLine(cmd *cobra.Command) string {
	_, arguments, _ := strings.Cut(cmd.Use, " ")
	return strings.TrimSpace(cmd.CommandPath() + " " + arguments)
}

// groups returns the flags of cmd by heading, in the order they were added.
// A command without headings has one group of all its flags.
func groups(cmd *cobra.Command) []OptionGroup {
	var gs []OptionGroup
	var rest []*pflag.Flag
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		switch heading := f.Annotations[command.GroupOf]; {
		case len(heading) == 0:
			rest = append(rest, f)
		case len(gs) > 0 && gs[len(gs)-1].Heading == heading[0]:
			gs[len(gs)-1].Flags = append(gs[len(gs)-1].Flags, f)
		default:
			gs = append(gs, OptionGroup{heading[0], []*pflag.Flag{f}})
		}
	})
	if len(gs) == 0 && len(rest) > 0 {
		gs = []OptionGroup{{"Options", rest}}
	}
	return gs
}

// writeFlag writes a flag as kubectl does: its name and default on one line,
// what it means below.
func writeFlag(w io.Writer, f *pflag.Flag, width int) {
	fmt.Fprintf(w, "    %s:\n", Option(f))
	const margin = "        "
	for _, line := range wrap(f.Usage, width-len(margin)) {
		fmt.Fprintf(w, "%s%s\n", margin, line)
	}
}

// Option is how a flag is written, with its default: -p, --port=8001.
func Option(f *pflag.Flag) string {
	short := ""
	if f.Shorthand != "" {
		short = "-" + f.Shorthand + ", "
	}
	value := f.DefValue
	if f.Value.Type() == "string" {
		value = "'" + value + "'"
	}
	return short + "--" + f.Name + "=" + value
}

// wrap breaks text into lines of at most width bytes, or of one word.
func wrap(text string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(text) {
		switch {
		case line == "":
			line = word
		case len(line)+1+len(word) <= width:
			line += " " + word
		default:
			lines = append(lines, line)
			line = word
		}
	}
	return append(lines, line)
}

func indent(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text + "\n") {
		if strings.TrimSpace(line) != "" {
			b.WriteString("  ")
		}
		b.WriteString(line)
	}
	return b.String()
}

// textWidth is how wide lines may be on w.
func textWidth(w io.Writer) int {
	f, ok := w.(*os.File)
	if !ok {
		return defaultWidth
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return defaultWidth
	}
	return min(max(width, defaultWidth/2), widestWidth)
}
