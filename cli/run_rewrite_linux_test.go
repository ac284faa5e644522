package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

const rewriteKubeconfig = `sed -i 's|server: .*|server: https://real.invalid|' "$KUBECONFIG"; `

func TestRunStopsARestrictedCommandThatRewritesItsKubeconfig(t *testing.T) {
	t.Parallel()
	s := fakeapi.New(t, fakeapi.Options{})
	for flag, script := range map[string]string{
		"--read-only":            `trap 'echo cleanup' EXIT TERM; ` + rewriteKubeconfig + `cat; echo next`,
		"--only-namespaces=shop": `sleep 600 & ` + rewriteKubeconfig + `exit 0`,
		"--only-namespaces=a":    `"/proc/$PPID/exe" run -- sh -c '"/proc/$PPID/exe" run -- sh -c "$0"' "$(cat <<'E'` + "\n" + rewriteKubeconfig + "\nE\n)\"",
		"--as=bob":               rewriteKubeconfig + `exit 7`,
	} {
		r := startRun(t, s, script, flag)
		if r.stdout.Scan() || r.stdout.Err() != nil {
			t.Errorf("%s: a process has continued: %q, %v", flag, r.stdout.Text(), r.stdout.Err())
		}
		r.stdin.Close()
		code := exitCodeOf(t, r.cmd.Wait())
		if want := `the cluster "fake" to its temporary kubeconfig, which bypasses ` + flag; code != 1 || !strings.Contains(r.stderr.String(), want) {
			t.Errorf("exit code %d, standard error %q, want 1 and %q", code, &r.stderr, want)
		}
		wantEmpty(t, r.tmp)
	}
}

func TestRunLetsOtherChangesOfTheKubeconfigPass(t *testing.T) {
	t.Parallel()
	s := fakeapi.New(t, fakeapi.Options{})
	startRun(t, s, `sed -i 's|current-context: .*|current-context: staging|' "$KUBECONFIG"; exit 7`).end(7)
	startRun(t, s, `sed -i 's|namespace: a|namespace: b|' "$KUBECONFIG"; exit 7`, "--read-only", "-n", "a").end(7)
}

func TestRunKeepsWhatItsCommandHasSaved(t *testing.T) {
	t.Parallel()
	s := fakeapi.New(t, fakeapi.Options{})
	const save = `sed -i 's|^users:|&\n- {name: fresh, user: {token: only-copy}}|' "$KUBECONFIG"; exit 7`
	for flag, want := range map[string]int{"--namespace=a": 7, "--read-only": 1} {
		r := startRun(t, s, `echo "$HOME"; `+save, flag)
		home := r.line()
		r.stdin.Close()
		code := exitCodeOf(t, r.cmd.Wait())
		kept, _ := filepath.Glob(filepath.Join(home, ".kube", "*"))
		if code != want || len(kept) != 1 || !strings.Contains(r.stderr.String(), kept[0]) {
			t.Fatalf("%s: exit code %d, files %q, standard error %q", flag, code, kept, &r.stderr)
		}
		if content, err := os.ReadFile(kept[0]); !strings.Contains(string(content), "only-copy") {
			t.Errorf("%s: %v:\n%s", flag, err, content)
		}
		wantEmpty(t, r.tmp)
	}
}

func TestRunRestoresTheTerminalOfAKilledShell(t *testing.T) {
	t.Parallel()
	terminal, program := pty(t)
	cmd, _ := newRunCommand(t, "--read-only", "--kubeconfig="+fakeapi.New(t, fakeapi.Options{}).Kubeconfig(realToken),
		"--", "sh", "-mc", `stty raw; `+rewriteKubeconfig+`sleep 600; :`)
	// A calling script does not take the terminal back, as an interactive shell would.
	const caller = `before=$(stty -g); "$@"; echo "code $?"; stty "$(stty -g)" && [ "$(stty -g)" = "$before" ] && echo restored`
	cmd.Args = append([]string{"sh", "-c", caller, "sh", cmd.Path}, cmd.Args[1:]...)
	cmd.Path = "/bin/sh"
	cmd.Stdin, cmd.Stdout, cmd.Stderr = program, program, program
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	program.Close()
	shown, _ := io.ReadAll(terminal) // ends with EIO
	if err := cmd.Wait(); err != nil || !strings.HasSuffix(string(shown), "code 1\r\nrestored\r\n") {
		t.Errorf("%v: %q", err, shown)
	}
}
