package command

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
)

// Exists reports whether a path leads to a file or directory.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, os.ErrNotExist)
}

// Exactly requires one argument for each name.
func Exactly(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < len(names):
			return NewUsageError(cmd, fmt.Errorf("%s is missing", names[len(args)]))
		case len(args) > len(names):
			return NewUsageError(cmd, fmt.Errorf("unexpected argument %q", args[len(names)]))
		}
		return nil
	}
}

// KnownCommand rejects arguments that name no command.
func KnownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return NewUsageError(cmd, UnknownCommand{args[0], similarCommands(cmd, args[0])})
}

// NoArguments rejects every argument. If the first is a file, the error points to --config.
func NoArguments(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return nil
	case cmd.Flags().Lookup("config") != nil && Exists(args[0]):
		return NewUsageError(cmd, fmt.Errorf("unexpected argument %q: name a configuration file with --config", args[0]))
	}
	return NewUsageError(cmd, fmt.Errorf("unexpected argument %q", args[0]))
}
