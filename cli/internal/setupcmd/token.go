package setupcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// NewToken returns the command kuberelay token.
func NewToken(s command.Streams) *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "token [--name=CLIENT]",
		Short: "Generate a token for a client",
		Long: `Generate a random bearer token for a client, and print the line to add to the
client's match in the configuration. That line contains only a SHA-256 hash,
from which the token cannot be recovered.

The command does not write any files or contact the daemon. Use it to rotate a
token without downtime. To add a program, use "kuberelay users add", and to
replace a leaked token, "kuberelay users reissue".`,
		Example: `# Generate a token for alice
COMMAND --name=alice`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			token, sum := identify.NewToken()
			client := "the client"
			if name != "" {
				client = message.OneLine(name)
			}
			_, err := fmt.Fprintf(s.Out, `Token for %s alone; it is shown only once:
  %s

For match of %s in the configuration; add expires if the token should expire:
  - {tokenSHA256: "%s"}
`, client, token, client, sum)
			return err
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "Name of the client, to mention in the output.")
	command.Complete(cmd, "name")
	return cmd
}
