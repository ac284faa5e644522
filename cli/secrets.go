package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// errSecretTyped is the answer to a secret among the names of a command line.
var errSecretTyped = errors.New("an argument is a token or a key, where a name belongs; if a token has leaked, give it to kuberelay revoke -")

// refuseSecrets keeps a command from sending or printing a secret that was typed as a name.
// revoke takes tokens, and proxy ignores its arguments.
func refuseSecrets(cmd *cobra.Command, args []string) error {
	if cmd.Name() == "revoke" || cmd.Name() == "proxy" {
		return nil
	}
	if name := cmd.Flags().Lookup("name"); name != nil {
		args = append([]string{name.Value.String()}, args...)
	}
	for _, arg := range args {
		if secret.Scrub(arg) != arg {
			return &usageError{cmd, errSecretTyped}
		}
	}
	return nil
}

// scrubbed is the standard error of a command that has failed. Its error may quote any argument.
type scrubbed struct {
	cmd *cobra.Command
}

func (s scrubbed) Write(text []byte) (int, error) {
	_, err := s.cmd.ErrOrStderr().Write([]byte(secret.ScrubTyped(string(text), s.cmd.Flags().Args()...)))
	return len(text), err
}
