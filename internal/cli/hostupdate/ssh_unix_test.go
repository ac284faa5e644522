//go:build unix

package hostupdate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

var secretLine = strings.Repeat("c2VjcmV0", 8)

func TestSSH(t *testing.T) {
	hash := strings.Repeat("0f", 32)
	for name, c := range map[string]struct {
		script      string // ssh: $0 is the host, and $1 the remote command
		sudo        bool
		stderr, err string
	}{
		"the command is one argument":     {`echo "$0|$1|$#" >&2`, false, "  b|run 'a b'|1\n", ""},
		"sudo asks for no password":       {`echo "$1" >&2`, true, "  sudo -n run 'a b'\n", ""},
		"the secret is the input":         {`wc -l | tr -d " " >&2`, false, "  1\n", ""},
		"an echo of the secret is hidden": {`tee /dev/stderr`, false, "  [redacted]\n", ""},
		"a hash is shown":                 {`echo ` + hash + ` >&2`, false, "  " + hash + "\n", ""},
		"escape sequences stay text":      {`printf "a\033[2J\r\n\n  b" >&2`, false, "  a [2J\n    b\n", ""},
		"ssh fails":                       {`exit 255`, false, "", "ssh cannot connect or log in"},
		"the remote command fails":        {`echo no >&2; exit 1`, false, "  no\n", "exit status 1"},
	} {
		t.Run(name, func(t *testing.T) {
			var stderr strings.Builder
			ssh := SSH{Command: "sh -c '" + c.script + "'", Sudo: c.sudo, Stderr: &stderr}
			got := ""
			if err := ssh.Run(t.Context(), "b", "run 'a b'", []byte(secretLine+"\n")); err != nil {
				got = err.Error()
			}
			if stderr.String() != c.stderr || got != c.err {
				t.Errorf("%q and the error %q, want %q and %q", &stderr, got, c.stderr, c.err)
			}
		})
	}
}

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

func TestAnInterruptionEndsSSH(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ssh := SSH{Command: `sh -c 'echo connected >&2; exec sleep 600'`, Stderr: writerFunc(func([]byte) { cancel() })}
	if err := ssh.Run(ctx, "b", "run", nil); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestOutputWithoutLineEndsIsNotHeldBack(t *testing.T) {
	var out strings.Builder
	o := remoteOutput{out: &out}
	for range 3 {
		fmt.Fprint(&o, strings.Repeat(".", maxLine/2))
	}
	if out.Len() < maxLine || len(o.line) >= maxLine {
		t.Errorf("%d bytes are written, and %d held back", out.Len(), len(o.line))
	}
}
