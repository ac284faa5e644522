package cli

import (
	"errors"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// errSecretTyped is the answer to a secret among the names of a command line.
var errSecretTyped = errors.New("an argument is a token or a key, where a name belongs; if a token has leaked, give it to kuberelay revoke -")

// refuseSecrets keeps a command from sending or printing a secret that was typed as a name.
// revoke takes tokens, proxy ignores its arguments, and those of run are another program's.
func refuseSecrets(cmd *cobra.Command, args []string) error {
	if cmd.Name() == "revoke" || cmd.Name() == "proxy" || cmd.Name() == "run" {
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

var auditID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// scrubbed is the standard error of a command that has failed. Its error may quote any argument.
type scrubbed struct {
	cmd *cobra.Command
}

func (s scrubbed) Write(text []byte) (int, error) {
	typed := s.cmd.Flags().Args()
	if s.cmd.HasParent() && s.cmd.Parent().Name() == "sessions" { // IDs look generated, but are no secrets
		typed = slices.DeleteFunc(slices.Clone(typed), auditID.MatchString)
	}
	_, err := s.cmd.ErrOrStderr().Write([]byte(secret.ScrubTyped(string(text), typed...)))
	return len(text), err
}
