package cli

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// errSecretTyped is returned if a command line has a secret where a name belongs.
var errSecretTyped = errors.New("an argument is a token or a key, where a name belongs; if a token has leaked, give it to kuberelay revoke -")

// refuseSecrets keeps a command from sending or printing a secret that was typed as a name. Four
// commands are exempt: revoke accepts tokens, proxy ignores its arguments, run passes them to
// another program, and sessions search only compares its text with recordings.
func refuseSecrets(cmd *cobra.Command, args []string) error {
	if slices.Contains([]string{"revoke", "proxy", "run", "search"}, cmd.Name()) {
		return nil
	}
	if name := cmd.Flags().Lookup("name"); name != nil {
		args = append([]string{name.Value.String()}, args...)
	}
	for _, arg := range args {
		if secret.Scrub(arg) != arg {
			return command.NewUsageError(cmd, errSecretTyped)
		}
	}
	return nil
}
