package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// sharedOptions are the groups of options that the command reference prints only once.
type sharedOptions []sharedGroup

// sharedGroup is two or more options that the same commands have, with the same text and default.
type sharedGroup struct {
	commands []string
	items    []string // from optionItem
}

// findSharedOptions returns the groups in the order of their first use.
func findSharedOptions(all []page) sharedOptions {
	var items []string
	commands := map[string][]string{}
	for _, p := range all {
		for _, g := range p.help.Options {
			for _, f := range g.Flags {
				item := optionItem(f)
				if commands[item] == nil {
					items = append(items, item)
				}
				commands[item] = append(commands[item], p.command)
			}
		}
	}
	var groups sharedOptions
	for _, item := range items {
		i := slices.IndexFunc(groups, func(g sharedGroup) bool { return slices.Equal(g.commands, commands[item]) })
		if i < 0 {
			i, groups = len(groups), append(groups, sharedGroup{commands: commands[item]})
		}
		groups[i].items = append(groups[i].items, item)
	}
	// A link would be no shorter than a single option.
	return slices.DeleteFunc(groups, func(g sharedGroup) bool { return len(g.commands) < 2 || len(g.items) < 2 })
}

func (s sharedOptions) has(f *pflag.Flag) bool {
	return slices.ContainsFunc(s, func(g sharedGroup) bool { return slices.Contains(g.items, optionItem(f)) })
}

func (s sharedOptions) markdown(b *strings.Builder) {
	b.WriteString("\n## Shared options\n")
	for _, g := range s {
		names := make([]string, len(g.commands))
		for i, command := range g.commands {
			names[i] = "`" + strings.TrimPrefix(command, "kuberelay ") + "`"
		}
		fmt.Fprintf(b, "\nFor %s:\n\n%s", strings.Join(names, ", "), strings.Join(g.items, ""))
	}
}
