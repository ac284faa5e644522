package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func newToken(s streams) *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "token [--name=CLIENT]",
		Short: "Generate a token for a client",
		Long: `Generates a random token for a client, and the line of the configuration that
matches it. The configuration contains only the token's SHA-256, from which the
token cannot be recovered. This command writes no file and contacts no process.`,
		Example: `# For alice
COMMAND --name=alice`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(*cobra.Command, []string) error {
			token, sum := identify.NewToken()
			client := "the client"
			if name != "" {
				client = message.OneLine(name)
			}
			_, err := fmt.Fprintf(s.out, `Token for %s alone; it is shown only once:
  %s

For match of %s in the configuration; add expires if the token should expire:
  - {tokenSHA256: "%s"}
`, client, token, client, sum)
			return err
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "Name of the client, to mention in the output.")
	complete(cmd, "name")
	return cmd
}
