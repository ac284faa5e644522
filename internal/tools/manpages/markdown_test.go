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
		t.Errorf("docs/commands.md is not what the commands say: run go generate ./internal/tools/manpages (-commands +page):\n%s", diff)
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
	}}.markdown(&got, nil)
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

func TestASharedGroupOfOptionsIsPrintedOnce(t *testing.T) {
	command := func(name, speed string) page {
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.String("from", "", "The start.")
		flags.String("to", "", "The end.")
		flags.String("speed", speed, "The speed.")
		group := cli.OptionGroup{Heading: "Options", Flags: []*pflag.Flag{flags.Lookup("from"), flags.Lookup("speed"), flags.Lookup("to")}}
		return page{command: "kuberelay " + name, help: cli.Help{Options: []cli.OptionGroup{group}}}
	}
	got := reference([]page{command("drive", "50"), command("walk", "5")})
	for text, want := range map[string]int{
		"- `--speed='50'`: The speed.\n- `--from`, `--to`: See [Shared options](#shared-options).\n":      1,
		"- `--speed='5'`: The speed.\n- `--from`, `--to`: See [Shared options](#shared-options).\n":       1,
		"## Shared options\n\nFor `drive`, `walk`:\n\n- `--from=''`: The start.\n- `--to=''`: The end.\n": 1,
		"The start.": 1,
	} {
		if n := strings.Count(got, text); n != want {
			t.Errorf("%q occurs %d times, want %d, in:\n%s", text, n, want, got)
		}
	}
}
