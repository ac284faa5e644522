//go:build slow

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/cli"
)

func TestTheCommandReferenceIsInSync(t *testing.T) {
	page, err := os.ReadFile("../../../docs/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(reference(pages(cli.Command())), string(page)); diff != "" {
		t.Errorf("docs/commands.md is not what the commands say: run go generate ./internal/cmd/manpages (-commands +page):\n%s", diff)
	}
}

func TestASectionOfAHelp(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.StringP("gear", "g", "1.*", "The gear, such as 2.* or <none>.")
	fast := &cobra.Command{Use: "fast", Short: "Drive fast | far"}
	drive := &cobra.Command{Use: "drive"}
	drive.AddCommand(fast)
	var got strings.Builder
	page{command: "drive", help: cli.Help{
		Long:     "Drives a car. It's\nnot a bike.\n\n  KEY=VALUE",
		Examples: "# Home\ndrive home\n",
		Commands: []*cobra.Command{fast, {Use: "help"}},
		Options:  []cli.OptionGroup{{Heading: "Gears", Flags: []*pflag.Flag{flags.Lookup("gear")}}},
		Usage:    "drive PLACE [-r]",
	}}.markdown(&got)
	want := strings.Join([]string{
		"\n## drive",
		"```\ndrive PLACE [-r]\n```",
		"Drives a car. It's not a bike.",
		"```\n  KEY=VALUE\n```",
		"| Command | Purpose |\n|---|---|\n| [`fast`](#drive-fast) | Drive fast \\| far |",
		"Gears:",
		"- `-g, --gear='1.*'`: The gear, such as 2.\\* or \\<none>.",
		"Examples:",
		"```\n# Home\ndrive home\n```\n",
	}, "\n\n")
	if diff := cmp.Diff(want, got.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
