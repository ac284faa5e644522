// Manpages writes a manual page for kuberelay and for each of its commands:
//
//	manpages VERSION DATE DIRECTORY
//
// With -markdown, it prints them as the command reference, docs/commands.md.
//
// It does not use github.com/spf13/cobra/doc, which treats the help as Markdown
// (it turns the path /pods/.*/exec into /pods/./exec), puts an option's
// description on the option's own line, and supports neither groups of options
// nor exit codes.
package main

//go:generate sh -c "go run . -markdown > ../../../docs/commands.md"

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli"
)

func main() {
	if len(os.Args) == 2 && os.Args[1] == "-markdown" {
		fmt.Print(reference(pages(cli.Command())))
		return
	}
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: manpages VERSION DATE DIRECTORY, or manpages -markdown")
		os.Exit(2)
	}
	if err := write(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// write writes the pages into an existing directory.
func write(version, date, directory string) error {
	for _, p := range pages(cli.Command()) {
		p.version = version
		p.date = date
		if err := os.WriteFile(filepath.Join(directory, p.name+".1"), []byte(p.roff()), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// pages returns a command's page, which refers to the others, and those of the
// commands below it.
func pages(cmd *cobra.Command) []page {
	all := []page{{name: pageName(cmd), command: cmd.CommandPath(), short: lowerFirst(cmd.Short), help: cli.HelpOf(cmd)}}
	cmd.VisitParents(func(parent *cobra.Command) { all[0].also = append(all[0].also, pageName(parent)) })
	for _, c := range all[0].help.Commands {
		if c.Name() != "help" {
			all = append(all, pages(c)...)
		}
	}
	for _, p := range all[1:] {
		all[0].also = append(all[0].also, p.name)
	}
	return all
}

func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

func lowerFirst(s string) string { return strings.ToLower(s[:1]) + s[1:] }
