package cli

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// Exit codes. Like kubectl proxy, kuberelay proxy uses exitFailure for every error except an invalid
// filter pattern.
const (
	exitFailure = 1
	exitUsage   = 2
	exitPattern = 255
)

// usageError says that the command line is invalid.
type usageError struct {
	cmd *cobra.Command
	err error
}

// newUsageError returns err as a mistake in the command line of cmd. It is printed with a pointer to the help.
func newUsageError(cmd *cobra.Command, err error) error { return &usageError{cmd, err} }

func (e *usageError) Error() string {
	return fmt.Sprintf("%v\nSee '%s --help' for usage.", e.err, e.cmd.CommandPath())
}

func (e *usageError) Unwrap() error { return e.err }

// code returns exitUsage, or kubectl's exitFailure for the commands that replace a kubectl command.
func (e *usageError) code() int {
	if e.cmd.Annotations[kubectlCodes] != "" {
		return exitFailure
	}
	return exitUsage
}

type unknownCommand struct {
	name        string
	suggestions []string
}

func (e unknownCommand) Error() string {
	text := fmt.Sprintf("unknown command %q", e.name)
	if len(e.suggestions) > 0 {
		text += ", did you mean " + strings.Join(e.suggestions, " or ") + "?"
	}
	return text
}

// report prints err as kubectl prints it and returns the exit code.
func report(w io.Writer, err error) int {
	var usage *usageError
	var pattern *filter.PatternError
	var signal interrupted
	var command *commandError
	switch {
	case err == nil:
		return 0
	case errors.Is(err, errNo):
		return exitFailure
	case errors.As(err, &usage):
		fmt.Fprintf(w, "error: %v\n", usage)
		return usage.code()
	case errors.As(err, &pattern):
		fmt.Fprintf(w, "%s%v\n", fatalHeader(time.Now()), pattern)
		return exitPattern
	case errors.As(err, &signal):
		return signal.code()
	case errors.As(err, &command):
		report(w, command.err)
		return command.code
	}
	for _, err := range message.SplitErrors(err) {
		fmt.Fprintln(w, errorText(err))
	}
	return exitFailure
}

// errorText formats a fatal error as kubectl's StandardErrorMessage and CheckErr do.
func errorText(err error) string {
	if u, ok := errors.AsType[*url.Error](err); ok && u.Op == "parse" {
		return fmt.Sprintf("Unable to connect to the server: %v", u.Err)
	}
	text := err.Error()
	if aggregate, ok := err.(interface{ Errors() []error }); ok && len(aggregate.Errors()) == 1 {
		text = aggregate.Errors()[0].Error()
	} else if clientcmd.IsConfigurationInvalid(err) {
		return "Error in configuration: " + text
	}
	if strings.HasPrefix(text, "error: ") {
		return text
	}
	return "error: " + text
}

// fatalHeader returns the prefix of a klog.Fatal line, with which kubectl exits on an
// invalid pattern: Lmmdd hh:mm:ss.uuuuuu pid file:line].
func fatalHeader(now time.Time) string {
	_, file, line, _ := runtime.Caller(1)
	return fmt.Sprintf("F%s %7d %s:%d] ", now.Format("0102 15:04:05.000000"), os.Getpid(), filepath.Base(file), line)
}
