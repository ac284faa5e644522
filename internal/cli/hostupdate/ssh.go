package hostupdate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// DefaultSSH is the default of [SSH.Command]. With a terminal, the remote command would never see the end of its input.
const DefaultSSH = "ssh -T -o ConnectTimeout=15 -o ServerAliveInterval=15"

const (
	// sshTimeout bounds one remote command. It leaves a person time for ssh's prompts.
	sshTimeout = 5 * time.Minute
	// exitDelay is how long ssh may take to exit after a signal, and how long its standard error is read after
	// that. The master process of ControlPersist can keep that open.
	exitDelay = time.Second
	// sshFailure is the exit code for an error of ssh itself.
	sshFailure = 255
	// maxLine bounds the bytes of a line that is held back until its end.
	maxLine = 64 << 10
)

// SSH runs commands on other hosts.
type SSH struct {
	// Command is a shell's command line, to which the host and the remote command are appended.
	Command string
	// Sudo runs the remote command with sudo -n.
	Sudo bool
	// Stderr gets the standard error of ssh and of the remote command, indented.
	Stderr io.Writer
}

// Run runs a shell's command line on a host, with a secret as its standard input.
func (s SSH) Run(ctx context.Context, host, command string, input []byte) error {
	if s.Sudo {
		command = "sudo -n " + command
	}
	ctx, cancel := context.WithTimeoutCause(ctx, sshTimeout, fmt.Errorf("ssh has not finished within %s", message.Duration(sshTimeout)))
	defer cancel()
	// ssh stays in this process group, or it could not prompt at the terminal. Standard output is discarded,
	// because a remote terminal would echo the secret there.
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+s.Command+` "$@"`, "--ssh", host, command)
	stderr := &remoteOutput{out: s.Stderr, secret: input}
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stderr = stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // so that ssh restores the terminal
	cmd.WaitDelay = exitDelay
	err := cmd.Run()
	stderr.flush()
	exit, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case exited && exit.ExitCode() == sshFailure:
		return errors.New("ssh cannot connect or log in")
	}
	return err
}

// remoteOutput passes another host's output on, line by line, as text that is safe for a terminal.
type remoteOutput struct {
	out    io.Writer
	secret []byte
	line   []byte // the part that is not passed on yet
}

// Write never fails: an update goes on if nobody reads its output.
func (o *remoteOutput) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		o.line = append(o.line, part...)
		if bytes.HasSuffix(part, []byte("\n")) || len(o.line) >= maxLine {
			o.flush()
		}
	}
	return len(p), nil
}

// pemLine matches a line of a PEM block's content.
var pemLine = regexp.MustCompile(`[A-Za-z0-9+/]{64}`)

func (o *remoteOutput) flush() {
	// A remote shell that takes its input for commands quotes each line in an error.
	line := pemLine.ReplaceAllStringFunc(string(o.line), func(word string) string {
		if bytes.Contains(o.secret, []byte(word)) {
			return secret.Redacted
		}
		return word
	})
	o.line = o.line[:0]
	indent := len(line) - len(strings.TrimLeft(line, " "))
	if text := message.OneLine(line); text != "" {
		fmt.Fprintf(o.out, "  %s%s\n", line[:indent], text)
	}
}
