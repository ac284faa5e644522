package command

import (
	"regexp"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

var auditID = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
})

// ScrubbedStderr writes to a command's standard error with secrets removed, because an error may quote
// any argument.
type ScrubbedStderr struct {
	Cmd *cobra.Command
}

// Write implements [io.Writer].
func (s ScrubbedStderr) Write(text []byte) (int, error) {
	typed := s.Cmd.Flags().Args()
	if s.Cmd.HasParent() && s.Cmd.Parent().Name() == "sessions" { // session IDs look random, but are not secrets
		typed = slices.DeleteFunc(slices.Clone(typed), auditID().MatchString)
	}
	_, err := s.Cmd.ErrOrStderr().Write([]byte(secret.ScrubTyped(string(text), typed...)))
	return len(text), err
}
