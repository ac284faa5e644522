package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/cli/internal/command"
)

func TestARepeatedFlagIsNotedAndTheLastValueCounts(t *testing.T) {
	const note = "note: --token is given more than once, and only the last value counts\n"
	for line, want := range map[string]string{
		"--token=b":                       "",
		"--token=b -t b":                  "",
		"--token=b --list=a --list=b -dd": "",
		"--token=a -t b":                  note,
		"-t a --token=c --token b":        note,
	} {
		cmd := &cobra.Command{}
		token := cmd.Flags().StringP("token", "t", "", "")
		cmd.Flags().StringSlice("list", nil, "")
		cmd.Flags().BoolP("debug", "d", false, "")
		var notes strings.Builder
		noteRepeatedFlags(cmd, &notes)
		if err := cmd.ParseFlags(strings.Fields(line)); err != nil || *token != "b" || notes.String() != want {
			t.Errorf("%s: got %v, the value %q and the note %q, want b and %q", line, err, *token, notes.String(), want)
		}
	}
}

func TestEveryFlagIsAListOrNotesItsRepetition(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			_, isList := f.Value.(pflag.SliceValue)
			if _, notes := f.Value.(*singleValue); !isList && !notes {
				t.Errorf("%s drops a repeated --%s silently", cmd.CommandPath(), f.Name)
			}
		})
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(Command())
	visit(newCommand(pluginName, command.Streams{Out: os.Stdout, Err: os.Stderr}))
}
