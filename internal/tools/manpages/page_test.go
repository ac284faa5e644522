//go:build slow

package main

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/cli"
)

const drivePage = `.TH DRIVE 1 "2026-01-02" "kuberelay 1.0" "User Commands"
.SH NAME
drive \- move
.SH SYNOPSIS
.B drive PLACE [\-r]
.SH DESCRIPTION
Drives a car. It\(aqs
not a bike.
.PP
.nf
  KEY=VALUE
.fi
.SH COMMANDS
.TP
.B fast
Drive fast
.SH GEARS
.TP
.B \-g, \-\-gear=\(aq1.*\(aq
The gear, as in a car.
.TP
.B \-\-map=\(aq/etc/map\(aq
The map.
.SH EXIT STATUS
The exit code is 1 after an accident.
.SH FILES
.TP
.B /etc/map
The default of \-\-map.
.SH EXAMPLES
.nf
# Home
drive home
.sp
\&.hidden
.fi
.SH SEE ALSO
.BR run (1),
.BR walk (1)
`

func TestAPageOfAHelp(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.StringP("gear", "g", "1.*", "The gear, as in a car.")
	flags.String("map", "/etc/map", "The map.")
	got := page{name: "drive", short: "move", version: "1.0", date: "2026-01-02", also: []string{"run", "walk"}, help: cli.Help{
		Long:     "Drives a car. It's\nnot a bike.\n\n  KEY=VALUE\n\nThe exit code is 1 after an accident.",
		Examples: "# Home\ndrive home\n\n.hidden",
		Commands: []*cobra.Command{{Use: "fast", Short: "Drive fast"}},
		Options:  []cli.OptionGroup{{Heading: "Gears", Flags: []*pflag.Flag{flags.Lookup("gear"), flags.Lookup("map")}}},
		Usage:    "drive PLACE [-r]",
	}}.roff()
	if d := cmp.Diff(drivePage, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

// TestEveryCommandHasAPage holds the pages to the commands that there are.
func TestEveryCommandHasAPage(t *testing.T) {
	all := pages(cli.Command())
	var names []string
	for _, p := range all {
		names = append(names, p.name)
		if p.short == "" || p.help.Long == "" || p.help.Usage == "" {
			t.Errorf("%s has no name, description or synopsis", p.name)
		}
	}
	if d := cmp.Diff(append([]string{"kuberelay"}, all[0].also...), names); d != "" || len(names) < 15 || !slices.Contains(names, "kuberelay-sessions-play") {
		t.Errorf("the first page names others than there are (-named +there):\n%s", d)
	}
}
