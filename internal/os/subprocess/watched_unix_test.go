//go:build unix

package subprocess

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

var errUnwanted = errors.New("the command is unwanted")

// watchedScript is a script whose processes all have the same output. That ends when the last of them does.
type watchedScript struct {
	cmd    *exec.Cmd
	marker string
	write  *os.File
	output *bufio.Reader
}

func newWatchedScript(t *testing.T, script string) *watchedScript {
	t.Helper()
	read, write, err := os.Pipe()
	if err == nil {
		err = read.SetReadDeadline(time.Now().Add(30 * time.Second))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { read.Close() })
	s := &watchedScript{exec.Command("sh", "-c", script), "MARKER=" + t.TempDir(), write, bufio.NewReader(read)}
	s.cmd.Env = append(os.Environ(), s.marker)
	s.cmd.Stdout = write
	return s
}

func (s *watchedScript) wantKilled(t *testing.T, want error, watch func(context.Context) error) {
	t.Helper()
	if exit, err := ForegroundWatched(s.cmd, nil, s.marker, watch); exit != (Exit{Code: 1}) || !errors.Is(err, want) {
		t.Errorf("%+v, %v, want 1 and %v", exit, err, want)
	}
	s.write.Close()
	if rest, err := io.ReadAll(s.output); err != nil || len(rest) > 0 {
		t.Errorf("a process has survived or reacted: %q, %v", rest, err)
	}
}

func TestAWatchKillsAllDescendantsWithoutTheirCleanup(t *testing.T) {
	const child = `sh -c 'echo ready; sleep 60; echo next'`
	for name, script := range map[string]string{
		"a script with traps":        `trap 'echo cleanup' EXIT TERM HUP; ` + child + `; echo next`,
		"a child without the marker": `env -i PATH="$PATH" ` + child + `; echo next`,
		"an orphan":                  `(sleep 60 &); ` + child,
		"a child that keeps forking": `(while :; do sleep 60 & sleep 0.01; done) & ` + child,
	} {
		t.Run(name, func(t *testing.T) {
			s := newWatchedScript(t, script)
			s.wantKilled(t, errUnwanted, func(context.Context) error {
				_, err := s.output.ReadString('\n')
				return errors.Join(errUnwanted, err)
			})
		})
	}
}

func TestAWatchFailsACommandThatHasEndedAndKillsOnlyItsOrphans(t *testing.T) {
	bystander := exec.Command("sh", "-c", "read -r line")
	input, _ := bystander.StdinPipe()
	if err := bystander.Start(); err != nil {
		t.Fatal(err)
	}
	newWatchedScript(t, `sh -c 'sleep 60' & exit 0`).wantKilled(t, errUnwanted, func(ctx context.Context) error {
		<-ctx.Done()
		return errUnwanted
	})
	_, _ = io.WriteString(input, "line\n")
	if err := bystander.Wait(); err != nil {
		t.Errorf("another process of the group: %v", err)
	}
}

func TestAPanicInTheWatchKillsTheCommand(t *testing.T) {
	plant.At(t, "watch of a command")
	newWatchedScript(t, "exec sleep 60").wantKilled(t, guard.ErrPanicked, nil)
}

func TestAWatchWithoutAnErrorChangesNothing(t *testing.T) {
	for want, cmd := range map[int]*exec.Cmd{7: exec.Command("sh", "-c", "exit 7"), ExitNotFound: exec.Command("no-such-command")} {
		exit, _ := ForegroundWatched(cmd, nil, "A=b", func(ctx context.Context) error {
			<-ctx.Done()
			return nil
		})
		if exit.Code != want {
			t.Errorf("%+v, want %d", exit, want)
		}
	}
}
