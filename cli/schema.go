package cli

import (
	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
)

func newSchema(s command.Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of the configuration file",
		Long: `Print the JSON Schema (draft 2020-12) for the configuration file, with each
field's description, default and allowed values. Editors use it for completion
and validation. For a full validation, run "kuberelay check".`,
		Example: `# Use the schema in editors that have the YAML language server
COMMAND > kuberelay.schema.json
echo '# yaml-language-server: $schema=kuberelay.schema.json' | cat - config.yaml`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			_, err := s.Out.Write(config.Schema())
			return err
		},
	}
}
