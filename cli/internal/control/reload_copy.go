package control

import (
	"context"
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// ReloadUnlessCopy is [ReloadIfRunning] for a file that a command has edited. original is "" unless that file is a copy.
func ReloadUnlessCopy(ctx context.Context, s command.Streams, file, original string) error {
	if original == "" {
		return ReloadIfRunning(ctx, s, file)
	}
	fmt.Fprintf(s.Err, "warning: %s is a copy of %s, which is unchanged. Take the next steps only after you have replaced that file with the copy.\n",
		file, original)
	return nil
}

// UndecidedError returns an error if a removal from the configuration in file has left secrets that may be unused.
func UndecidedError(d configdir.Deletion, file string) error {
	if len(d.Undecided) == 0 {
		return nil
	}
	var words []string
	for _, path := range d.Undecided {
		words = append(words, message.ShellWord(path))
	}
	return fmt.Errorf("the secrets are not deleted, because %s may be a copy. If it is the file that kuberelay runs with, run: rm %s",
		file, strings.Join(words, " "))
}
