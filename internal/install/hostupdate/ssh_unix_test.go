//go:build unix

package hostupdate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// secretLine is shorter than a full line of a bundle, as the last one is.
const secretLine = "c2VjcmV0c2Vj"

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
		"a terminal ends the command":     {`read line; printf "%s\r\n" $line; exec sleep 600`, false, "", errTerminal.Error()},
		"ssh fails":                       {`exit 255`, false, "", "ssh cannot connect or log in"},
		"ssh has a RemoteCommand": {
			`echo "Cannot execute command-line and remote command." >&2; exit 255`, false,
			"  Cannot execute command-line and remote command.\n",
			"the SSH configuration sets RemoteCommand for this host: add -o RemoteCommand=none to --ssh",
		},
		"the remote command fails": {`echo no >&2; exit 1`, false, "  no\n", "exit status 1"},
	} {
		t.Run(name, func(t *testing.T) {
			var stderr strings.Builder
			ssh := SSH{Command: "sh -c '" + c.script + "'", Sudo: c.sudo, Stderr: &stderr}
			command := Command{Line: "run 'a b'", Input: []byte(secretLine + "\n"), Secret: true}
			got := ""
			if _, err := ssh.Run(t.Context(), "b", command); err != nil {
				got = err.Error()
			}
			if stderr.String() != c.stderr || got != c.err {
				t.Errorf("%q and the error %q, want %q and %q", &stderr, got, c.stderr, c.err)
			}
		})
	}
}

func TestTheCommandMayBeginWithAssignments(t *testing.T) {
	ssh := SSH{Command: `AGENT=/run/agent sh -c 'echo $AGENT; echo $0 >&2'`, Stderr: io.Discard}
	if output, err := ssh.Run(t.Context(), "b", Command{}); err != nil || string(output.Stdout) != "/run/agent\n" || string(output.Stderr) != "b\n" {
		t.Errorf("%q, %v", output, err)
	}
}

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

func TestTheDefaultOverridesSettingsForInteractiveLogins(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte("#!/bin/sh\necho \"$*\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	output, err := SSH{Command: DefaultSSH, Stderr: io.Discard}.Run(t.Context(), "b", Command{Line: "run"})
	for _, option := range []string{"-T ", "-o RemoteCommand=none "} {
		if err != nil || !output.contains(option) {
			t.Errorf("the arguments %q lack %q: %v", output.Stdout, option, err)
		}
	}
}

func TestAnInterruptionEndsSSH(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ssh := SSH{Command: `sh -c 'echo connected >&2; exec sleep 600'`, Stderr: writerFunc(func([]byte) { cancel() })}
	if _, err := ssh.Run(ctx, "b", Command{Line: "run"}); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestOutputWithoutLineEndsIsNotHeldBack(t *testing.T) {
	var out strings.Builder
	o := remoteOutput{onLine: func(line []byte) { out.Write(line) }}
	for range 3 {
		fmt.Fprint(&o, strings.Repeat(".", maxLine/2))
	}
	if out.Len() < maxLine || len(o.line) >= maxLine {
		t.Errorf("%d bytes are written, and %d held back", out.Len(), len(o.line))
	}
}
