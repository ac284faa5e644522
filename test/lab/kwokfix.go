package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// kwok 0.8.0 has bugs in kubectl exec that would look like bugs of the proxy: the
// end of standard input never reaches the command, so that `kubectl exec -i pod --
// cat` hangs, and every exit code other than 0 becomes an internal error. A command
// with a terminal is not told of a new size, loses its last output, and outlives its
// client. And attach ignores standard input. The lab builds kwok from a copy of its
// module in which the bugs are fixed, and in which attach with input starts a shell.
var kwokFixes = []struct{ file, old, new string }{
	{
		file: "pkg/utils/exec/exec.go",
		old:  "				_, _ = io.Copy(inPipe, opt.In)\n",
		new:  "				_, _ = io.Copy(inPipe, opt.In)\n				_ = inPipe.Close()\n",
	},
	{
		file: "pkg/kwok/server/debugging_exec.go",
		old:  "		return s.execInContainerWithTTY(ctx, cmd, in, stdout, resize)\n",
		new:  "		return withExitCode(execInTerminal(ctx, cmd, in, stdout, resize))\n",
	},
	{
		file: "pkg/kwok/server/debugging_exec.go",
		old:  "	return s.execInContainer(ctx, cmd, in, stdout, stderr)\n}\n",
		new: `	return withExitCode(s.execInContainer(ctx, cmd, in, stdout, stderr))
}

func withExitCode(err error) error {
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return k8sexec.CodeExitError{Err: err, Code: exit.ExitCode()}
	}
	return err
}

func execInTerminal(ctx context.Context, args []string, in io.Reader, out io.Writer, resize <-chan remotecommand.TerminalSize) error {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	terminal, err := pty.Start(cmd)
	if err != nil {
		return err
	}
	defer terminal.Close()
	go func() {
		for size := range resize {
			_ = pty.Setsize(terminal, &pty.Winsize{Rows: size.Height, Cols: size.Width})
		}
	}()
	if in != nil {
		go func() {
			_, _ = io.Copy(terminal, in)
			_ = cmd.Process.Signal(syscall.SIGHUP)
		}()
	}
	if _, err := io.Copy(out, terminal); !errors.Is(err, syscall.EIO) {
		_ = cmd.Process.Signal(syscall.SIGHUP)
	}
	return cmd.Wait()
}
`,
	},
	{
		file: "pkg/kwok/server/debugging_exec.go",
		old:  "import (\n",
		new:  "import (\n	\"errors\"\n	\"os/exec\"\n	\"syscall\"\n\n	\"github.com/creack/pty\"\n	k8sexec \"k8s.io/utils/exec\"\n\n",
	},
	{
		file: "pkg/kwok/server/debugging_attach.go",
		old:  "	remotecommand.ServeAttach(\n",
		new: `	if streamOpts.Stdin {
		remotecommand.ServeExec(resp.ResponseWriter, req.Request, s, params.podName+"/"+params.podNamespace, params.podUID, params.containerName,
			[]string{"sh"}, streamOpts, s.idleTimeout, s.streamCreationTimeout, remotecommand.SupportedStreamingProtocols)
		return
	}
	remotecommand.ServeAttach(
`,
	},
}

// fixKwok copies kwok's module to dir and patches the copy.
func fixKwok(module, dir string) error {
	if err := os.CopyFS(dir, os.DirFS(module)); err != nil {
		return err
	}
	for _, fix := range kwokFixes {
		path := filepath.Join(dir, filepath.FromSlash(fix.file))
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if n := strings.Count(string(b), fix.old); n != 1 {
			return fmt.Errorf("repair %s of kwok: found the place %d times, want once: does kwokfix.go fit this version?", fix.file, n)
		}
		// Files of the module cache are read-only, and so are their copies.
		if err := os.Remove(path); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(strings.Replace(string(b), fix.old, fix.new, 1)), 0o600); err != nil {
			return err
		}
	}
	return nil
}
