package runfiles

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestIsShell(t *testing.T) {
	for line, want := range map[string]bool{"/bin/bash": true, "zsh -l": true, "sh -i": true, "PowerShell.exe": true, "cmd /c dir": false, "bash -c true": false, "bash script": false, "k9s": false} {
		if got := IsShell(strings.Fields(line)); got != want {
			t.Errorf("%s: %t, want %t", line, got, want)
		}
	}
}

// test/lab/clients runs the three shells in a terminal.
func TestAShellIsGuardedOrGetsAWarning(t *testing.T) {
	for _, c := range []struct{ line, bashrc, file, script, warning string }{
		{line: "bash", bashrc: "# exec zsh\nexec 2>log", file: "shellrc", script: `export KUBERELAY_RUN='it'\''s $(prod)'`},
		{line: "bash -i", bashrc: "[ -t 1 ] && exec /usr/bin/zsh", file: "shellrc", script: "unset HELM_KUBETOKEN", warning: ".bashrc may replace the shell"},
		{line: "zsh -l", file: ".zshenv", script: "unset ZDOTDIR"},
		{line: "fish", file: "shellrc", script: `set -gx KUBERELAY_RUN 'it\'s $(prod)'`},
		{line: "bash -l", warning: "KUBECONFIG"},
		{line: "tcsh", warning: "KUBECONFIG"},
	} {
		d, home := create(t), t.TempDir()
		check(t, os.WriteFile(filepath.Join(home, ".bashrc"), []byte(c.bashrc), 0o600))
		e := d.Environment([]string{"HOME=" + home}, "linux", Limits{Description: "it's $(prod)", Narrowed: true})
		args, warning, err := d.GuardShell(strings.Fields(c.line), e)
		check(t, err)
		if (warning == "") != (c.warning == "") || !strings.Contains(warning, c.warning) {
			t.Errorf("%s: the warning is %q, want %q", c.line, warning, c.warning)
		}
		script, _ := os.ReadFile(filepath.Join(d.path, c.file))
		if used := strings.Contains(strings.Join(args, " ")+e.values["ZDOTDIR"], d.path); used != (c.file != "") || !strings.Contains(string(script), c.script) {
			t.Errorf("%s: starts as %q with the script\n%s", c.line, args, script)
		}
	}
}
