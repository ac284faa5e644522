package cli

import (
	"encoding/json"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
)

func versionLine() string {
	return fmt.Sprintf("kuberelay %s (%s, %s/%s)", command.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func newVersion(s command.Streams) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:                   "version [-o json]",
		Short:                 "Print the version",
		Long:                  `Print the kuberelay version. The command does not contact an API server.`,
		Example:               "# Print the version as JSON\nCOMMAND -o json",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch output {
			case "":
				_, err := fmt.Fprintln(s.Out, versionLine())
				return err
			case "json":
				return json.NewEncoder(s.Out).Encode(map[string]string{
					"version":   command.Version(),
					"goVersion": runtime.Version(),
					"platform":  runtime.GOOS + "/" + runtime.GOARCH,
				})
			}
			return command.NewUsageError(cmd, fmt.Errorf("--output %q: want json or nothing", output))
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "Output format: json, or one line of text if empty.")
	command.Complete(cmd, "output", "json")
	return cmd
}
