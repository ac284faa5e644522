package cli

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/text/lazyregexp"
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
			return newUsageError(cmd, errSecretTyped)
		}
	}
	return nil
}

var auditID = lazyregexp.New(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

// scrubbedStderr writes to a command's standard error with secrets removed, because an error may quote
// any argument.
type scrubbedStderr struct {
	cmd *cobra.Command
}

func (s scrubbedStderr) Write(text []byte) (int, error) {
	typed := s.cmd.Flags().Args()
	if s.cmd.HasParent() && s.cmd.Parent().Name() == "sessions" { // session IDs look random, but are not secrets
		typed = slices.DeleteFunc(slices.Clone(typed), auditID.MatchString)
	}
	_, err := s.cmd.ErrOrStderr().Write([]byte(secret.ScrubTyped(string(text), typed...)))
	return len(text), err
}
