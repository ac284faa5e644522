package command

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// Exit codes. Like kubectl proxy, kuberelay proxy uses ExitFailure for every error except an invalid
// filter pattern.
const (
	ExitFailure = 1
	ExitUsage   = 2
	exitPattern = 255
)

// UsageError says that the command line is invalid.
type UsageError struct {
	cmd *cobra.Command
	err error
}

// NewUsageError returns err as a mistake in the command line of cmd. It is printed with a pointer to the help.
func NewUsageError(cmd *cobra.Command, err error) error { return &UsageError{cmd, err} }

func (e *UsageError) Error() string {
	return fmt.Sprintf("%v\nSee '%s --help' for usage.", e.err, e.cmd.CommandPath())
}

func (e *UsageError) Unwrap() error { return e.err }

// code returns ExitUsage, or kubectl's ExitFailure for the commands that replace a kubectl command.
func (e *UsageError) code() int {
	if e.cmd.Annotations[KubectlCodes] != "" {
		return ExitFailure
	}
	return ExitUsage
}

// UnknownCommand says that an argument names no command.
type UnknownCommand struct {
	name        string
	suggestions []string
}

func (e UnknownCommand) Error() string {
	text := fmt.Sprintf("unknown command %q", e.name)
	if len(e.suggestions) > 0 {
		text += ", did you mean " + strings.Join(e.suggestions, " or ") + "?"
	}
	return text
}

// Report prints err as kubectl prints it and returns the exit code.
func Report(w io.Writer, err error) int {
	var usage *UsageError
	var pattern *filter.PatternError
	var signal InterruptedError
	var exit *ExitError
	switch {
	case err == nil:
		return 0
	case errors.Is(err, ErrNo):
		return ExitFailure
	case errors.As(err, &usage):
		fmt.Fprintf(w, "error: %v\n", usage)
		return usage.code()
	case errors.As(err, &pattern):
		fmt.Fprintf(w, "%s%v\n", fatalHeader(time.Now()), pattern)
		return exitPattern
	case errors.As(err, &signal):
		return signal.Code()
	case errors.As(err, &exit):
		Report(w, exit.Err)
		return exit.Code
	}
	for _, err := range message.SplitErrors(err) {
		fmt.Fprintln(w, ErrorText(err))
	}
	return ExitFailure
}

// ErrorText formats a fatal error as kubectl's StandardErrorMessage and CheckErr do.
func ErrorText(err error) string {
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

// ErrNo makes a command exit with code 1 and no error message, because it has already printed its
// negative result.
var ErrNo = errors.New("no")

// KubectlCodes annotates commands that use kubectl's exit codes.
const KubectlCodes = "kuberelay/kubectl-exit-codes"

// ExitError gives kuberelay the exit code of the command that it ran.
type ExitError struct {
	Code int
	Err  error // nil if there is nothing to print
}

func (e *ExitError) Error() string { return fmt.Sprintf("exit code %d", e.Code) }

// InterruptedError says that a second signal cut the shutdown short.
type InterruptedError struct{ Signal os.Signal }

func (i InterruptedError) Error() string { return i.Signal.String() }

// Code is the exit code that shells report for a process killed by the signal.
func (i InterruptedError) Code() int {
	if n, ok := i.Signal.(syscall.Signal); ok {
		return 128 + int(n)
	}
	return ExitFailure
}
