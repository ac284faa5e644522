package command

import (
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// similarCommands returns what a user may have meant by an unknown subcommand of cmd.
func similarCommands(cmd *cobra.Command, name string) []string {
	if !cmd.HasParent() {
		switch name { // the closest spelling would do something else
		case "unrevoke":
			return []string{"revoke --lift"}
		case "logs":
			return []string{"kubectl logs", "journalctl -u kuberelay"}
		}
	}
	cmd.SuggestionsMinimumDistance = 2
	return cmd.SuggestionsFor(name)
}

// SimilarFlag returns the flag of cmd that is closest to the unknown one in err, or "" if none is close.
func SimilarFlag(cmd *cobra.Command, err error) string {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok || unknown.GetSpecifiedShortnames() != "" {
		return ""
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && len(f.Name) > 1 {
			names = append(names, f.Name)
		}
	})
	return strictyaml.SuggestSpelling(unknown.GetSpecifiedName(), names)
}
