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
)

// Widths of help texts. Longer lines are hard to read.
const (
	defaultWidth = 80
	widestWidth  = 100
)

// groupOf is the annotation with a flag's heading in the help. A command that has
// headings does not list flags without one.
const groupOf = "kuberelay/group"

// addGroup adds flags to cmd under a heading of its help.
func addGroup(cmd *cobra.Command, heading string, add func(*pflag.FlagSet)) {
	fs := pflag.NewFlagSet(heading, pflag.ContinueOnError)
	fs.SortFlags = false
	add(fs)
	fs.VisitAll(func(f *pflag.Flag) {
		if f.Annotations == nil {
			f.Annotations = make(map[string][]string)
		}
		f.Annotations[groupOf] = []string{heading}
	})
	cmd.Flags().SortFlags = false
	cmd.Flags().AddFlagSet(fs)
}

// Annotations with a command's place in its parent's help.
const (
	headingOf  = "kuberelay/heading"
	positionOf = "kuberelay/position"
)

// addCommands adds subcommands to cmd under a heading of its help. The help lists headings
// and commands in the order in which they were added; cobra would sort them by name.
func addCommands(cmd *cobra.Command, heading string, commands ...*cobra.Command) {
	for _, sub := range commands {
		if sub.Annotations == nil {
			sub.Annotations = make(map[string]string)
		}
		sub.Annotations[headingOf] = heading
		sub.Annotations[positionOf] = fmt.Sprintf("%03d", len(cmd.Commands()))
		cmd.AddCommand(sub)
	}
}

// hideFlags leaves flags out of cmd's help and completion, because they do not act on cmd.
// They are still accepted.
func hideFlags(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		cmd.Flags().Lookup(name).Hidden = true
	}
}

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
	position := func(c *cobra.Command) string { return cmp.Or(c.Annotations[positionOf], "last") }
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
		if next := cmp.Or(sub.Annotations[headingOf], heading); next != heading {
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
		switch heading := f.Annotations[groupOf]; {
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
