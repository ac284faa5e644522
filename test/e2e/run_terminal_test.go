package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// askingPlugin is an exec plugin whose token is the answer to a question.
const askingPlugin = `#!/bin/sh
printf 'Your token: ' >&2
read -r token
echo '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"'"$token"'"}}'
`

const askingKubeconfig = `current-context: asking
contexts: [{name: asking, context: {cluster: lab, user: asked}}]
clusters: [{name: lab, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: asked, user: {exec: {apiVersion: client.authentication.k8s.io/v1, command: ./plugin, interactiveMode: Always}}}]
`

// reporter reports each interrupt and resize, and runs each line that is typed. It waits for signals
// on a thread, because Python puts a handler off if its signal comes just before a read.
const reporter = `import os, signal, sys, threading
signals = {signal.SIGINT, signal.SIGWINCH}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
def report():
    while True:
        interrupted = signal.sigwait(signals) == signal.SIGINT
        os.write(1, b"<interrupted>\n" if interrupted else b"<%dx%d>\n" % tuple(os.get_terminal_size()))
threading.Thread(target=report, daemon=True).start()
print("<started>%d<pid>" % os.getpid(), flush=True)
for line in sys.stdin:
    os.system(line)
sys.exit(5)
`

// TestRunInATerminal types into an interactive bash, which has job control.
func TestRunInATerminal(t *testing.T) {
	python, dir := pythonWith(t, "signal", "python3"), t.TempDir()
	for name, text := range map[string]string{
		".bashrc": "PS1='<inner>'", "greeting": "<reading>", "plugin": askingPlugin, "reporter.py": reporter,
		"asking": fmt.Sprintf(askingKubeconfig, cluster.Servers[0].URL(), cluster.CAFile()),
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	check(t, os.Symlink(kubectlPath, filepath.Join(dir, "kubectl")))
	check(t, os.Symlink(kuberelay, filepath.Join(dir, "kuberelay")))
	tmp := t.TempDir()
	bash := exec.CommandContext(t.Context(), "sh", "-c", "exec bash --norc --noediting -i 2>&1")
	bash.Dir, bash.SysProcAttr = dir, &syscall.SysProcAttr{}
	bash.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + tmp, "TERM=dumb", "SHELL=bash", "KUBECONFIG=" + cluster.Kubeconfig()}
	w := newWindow(t, bash, 80, 24)
	const prompt, getDefault = "<prompt>", "kubectl get namespace default -o name\n"
	w.press("PS1='<'prompt'>'\n")
	w.expect(prompt)

	w.press("kuberelay run --kubeconfig=$PWD/asking -- " + python + " reporter.py\n")
	w.expect("Your token: ")
	w.press(cluster.Token("admin") + "\n")
	w.expect("<started>")
	pid := w.expect("<pid>")
	w.press(getDefault)
	w.expect("namespace/default")

	w.resize(100, 30)
	w.expect("<100x30>")
	w.press("\x03")
	w.expect("<interrupted>")
	w.press(getDefault)
	if between := w.expect("namespace/default"); strings.Contains(between, "<interrupted>") {
		t.Error("the command got Ctrl-C twice")
	}

	w.press("\x1a")
	w.expect("Stopped")
	w.expect(prompt)
	// bash waits only for kuberelay. Until the command has stopped too, its read takes what is typed.
	await(t, "stop of the command", func() bool {
		status, err := os.ReadFile("/proc/" + pid + "/status")
		check(t, err)
		return strings.Contains(string(status), "T (stopped)")
	})
	w.press("fg\n")
	w.expect("reporter.py")
	w.press(getDefault)
	w.expect("namespace/default")
	w.press("\x04")
	w.expect(prompt)
	w.press("echo code=$?\n")
	w.expect("code=5")

	// Ctrl-C ends the command, and with it the script that called kuberelay. The command has to die of SIGINT.
	// kubectl catches it once a watch is open, and then a script goes on without kuberelay too.
	w.press(`bash -c 'kuberelay run -- cat greeting -; echo went-$((1+1))'` + "\n")
	w.expect("<reading>")
	w.press("\x03")
	if after := w.expect(prompt); strings.Contains(after, "went-2") {
		t.Error("the script went on after Ctrl-C")
	}

	// A shell under run has its own job control, and gives the terminal back.
	w.press("kuberelay run --kubeconfig=$PWD/asking --read-only\n")
	w.expect("Your token: ")
	w.press(cluster.Token("admin") + "\n")
	w.expect("<inner>")
	w.press("kubectl get namespace default --watch\n")
	w.expect("Active")
	w.press("\x03")
	w.expect("<inner>")
	w.press("kubectl get secrets\n")
	w.expect("--read-only refuses")
	// A plugin that asked now would suspend kuberelay. A change of the plugin makes it run again.
	w.press("sed -i 's/interactiveMode/args: [again], &/' asking; while kubectl get --raw=/version >/dev/null; do sleep 0.2; done; exit 6\n")
	w.expect("leave that shell")
	w.expect(prompt)
	w.press("echo code=$?; exit\n")
	w.expect("code=6")
	if shown := w.end().stdout; strings.Count(shown, "Your token: ") != 2 {
		t.Errorf("the plugin did not ask exactly once for each run:\n%s", shown)
	}
	if left, err := os.ReadDir(tmp); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
