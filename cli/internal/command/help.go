package command

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// GroupOf is the annotation with a flag's heading in the help. A command that has
// headings does not list flags without one.
const GroupOf = "kuberelay/group"

// AddGroup adds flags to cmd under a heading of its help.
func AddGroup(cmd *cobra.Command, heading string, add func(*pflag.FlagSet)) {
	fs := pflag.NewFlagSet(heading, pflag.ContinueOnError)
	fs.SortFlags = false
	add(fs)
	fs.VisitAll(func(f *pflag.Flag) {
		if f.Annotations == nil {
			f.Annotations = make(map[string][]string)
		}
		f.Annotations[GroupOf] = []string{heading}
	})
	cmd.Flags().SortFlags = false
	cmd.Flags().AddFlagSet(fs)
}

// Annotations with a command's place in its parent's help.
const (
	HeadingOf  = "kuberelay/heading"
	PositionOf = "kuberelay/position"
)

// AddCommands adds subcommands to cmd under a heading of its help. The help lists headings
// and commands in the order in which they were added; cobra would sort them by name.
func AddCommands(cmd *cobra.Command, heading string, commands ...*cobra.Command) {
	for _, sub := range commands {
		if sub.Annotations == nil {
			sub.Annotations = make(map[string]string)
		}
		sub.Annotations[HeadingOf] = heading
		sub.Annotations[PositionOf] = fmt.Sprintf("%03d", len(cmd.Commands()))
		cmd.AddCommand(sub)
	}
}

// HideFlags leaves flags out of cmd's help and completion, because they do not act on cmd.
// They are still accepted.
func HideFlags(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		cmd.Flags().Lookup(name).Hidden = true
	}
}
