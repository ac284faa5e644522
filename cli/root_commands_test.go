package cli

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
)

func subcommandNames(root *cobra.Command) (names []string) {
	for _, sub := range root.Commands() {
		names = append(names, sub.Name())
	}
	return names
}

func TestOnlyTheNamedCommandIsBuilt(t *testing.T) {
	s := command.Streams{Out: os.Stdout, Err: os.Stderr}
	all := subcommandNames(Command())
	for _, name := range all {
		want := []string{"help", name}
		slices.Sort(want)
		if name == "help" {
			want = all
		}
		if diff := cmp.Diff(want, subcommandNames(newCommand("kuberelay", s, name, "status"))); diff != "" {
			t.Errorf("kuberelay %s builds (-want +got):\n%s", name, diff)
		}
	}
	for _, first := range []string{"--help", "stauts", cobra.ShellCompRequestCmd, ""} {
		if diff := cmp.Diff(all, subcommandNames(newCommand("kuberelay", s, first, "status"))); diff != "" {
			t.Errorf("kuberelay %q builds (-want +got):\n%s", first, diff)
		}
	}
}

func TestACommandPrintsTheSameWithoutTheOthers(t *testing.T) {
	var lines [][]string
	for _, name := range subcommandNames(Command()) {
		lines = append(lines, []string{name, "--help"})
	}
	for _, shell := range completedShells {
		lines = append(lines, []string{"completion", shell})
	}
	for _, args := range lines {
		out, err := os.CreateTemp(t.TempDir(), "")
		if err != nil {
			t.Fatal(err)
		}
		whole := newCommand("kuberelay", command.Streams{Out: out, Err: out})
		whole.SetArgs(args)
		err = whole.Execute()
		out.Close()
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(read(t, out.Name()), run(t, "kuberelay", args...).stdout); diff != "" {
			t.Errorf("kuberelay %s (-whole tree +alone):\n%s", strings.Join(args, " "), diff)
		}
	}
}
