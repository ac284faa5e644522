package command

import (
	"maps"
	"slices"

	"github.com/spf13/cobra"
)

// Complete offers values for a flag, and no file names. Registering only fails for a
// misspelt name, which a test finds.
func Complete(cmd *cobra.Command, flag string, values ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}

// Keys returns the keys of a map, sorted, as completions.
func Keys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
