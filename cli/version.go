package cli

import (
	"encoding/json"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// release is the version of a release build: -ldflags "-X github.com/kuberelay/kuberelay/cli.release=v1.2.3".
var release string

// version returns the release, or else the module version that the Go toolchain recorded.
func version() string {
	if release != "" {
		return release
	}
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return "devel"
	}
	return info.Main.Version
}

func versionLine() string {
	return fmt.Sprintf("kuberelay %s (%s, %s/%s)", version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func newVersion(s streams) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:                   "version [-o json]",
		Short:                 "Print the version",
		Long:                  `Print the kuberelay version. The command does not contact an API server.`,
		Example:               "# Print the version as JSON\nCOMMAND -o json",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch output {
			case "":
				_, err := fmt.Fprintln(s.out, versionLine())
				return err
			case "json":
				return json.NewEncoder(s.out).Encode(map[string]string{
					"version":   version(),
					"goVersion": runtime.Version(),
					"platform":  runtime.GOOS + "/" + runtime.GOARCH,
				})
			}
			return newUsageError(cmd, fmt.Errorf("--output %q: want json or nothing", output))
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "Output format: json, or one line of text if empty.")
	complete(cmd, "output", "json")
	return cmd
}

func noArguments(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return nil
	case cmd.Flags().Lookup("config") != nil && exists(args[0]):
		return newUsageError(cmd, fmt.Errorf("unexpected argument %q: name a configuration file with --config", args[0]))
	}
	return newUsageError(cmd, fmt.Errorf("unexpected argument %q", args[0]))
}
