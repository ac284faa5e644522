package runfiles

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/subprocess"
)

// A shell's start-up files often set KUBECONFIG. So the shell gets an extra start-up file, which restores
// the guarded variables after the user's files have run. It also checks KUBECONFIG before each prompt, and
// unsets KUBERELAY_RUN while KUBECONFIG points elsewhere.

// changedWarning is what a shell says when KUBECONFIG is changed later, as by direnv.
const changedWarning = "warning: KUBECONFIG has changed: commands no longer go through kuberelay run"

// The scripts' arguments are the commands that restore the variables, the kubeconfig's path, the
// value of KUBERELAY_RUN, and the warning.
const (
	posixCheck = `_kuberelay_check() {
	if [ "${KUBECONFIG-}" = %[2]s ]; then
		export KUBERELAY_RUN=%[3]s
	elif [ -n "${KUBERELAY_RUN-}" ]; then
		unset KUBERELAY_RUN
		echo %[4]s >&2
	fi
}
`
	// If PROMPT_COMMAND is exported, an inner bash runs it too, and does not have the function.
	bashScript = posixCheck + `if [ -r ~/.bashrc ]; then . ~/.bashrc; fi
%[1]s
PROMPT_COMMAND="${PROMPT_COMMAND-}"$'\n''if declare -F _kuberelay_check >/dev/null; then _kuberelay_check; fi'
`
	// zsh runs what is scheduled after all start-up files, and before the first prompt.
	zshScript = posixCheck + `_kuberelay_restore() {
%[1]s
precmd_functions+=(_kuberelay_check)
}
sched +0 _kuberelay_restore
if [ -r "${ZDOTDIR-$HOME}/.zshenv" ]; then . "${ZDOTDIR-$HOME}/.zshenv"; fi
`
	fishScript = `%[1]s
function _kuberelay_check --on-event fish_prompt
	if test "$KUBECONFIG" = %[2]s
		set -gx KUBERELAY_RUN %[3]s
	else if set -q KUBERELAY_RUN
		set -e KUBERELAY_RUN
		echo %[4]s >&2
	end
end
`
)

// IsShell reports whether a command line starts a shell that reads its commands from the user.
func IsShell(args []string) bool {
	shells := []string{"bash", "zsh", "fish", "sh", "dash", "ksh", "cmd", "powershell", "pwsh"}
	return slices.Contains(shells, subprocess.Name(args[0])) &&
		!slices.ContainsFunc(args[1:], func(arg string) bool {
			return !slices.Contains([]string{"-i", "-l", "-il", "-li", "--login", "--interactive"}, arg)
		})
}

// GuardShell returns the command line of an interactive shell that keeps the environment whatever
// its start-up files set, and may add to the environment. The warning says why the guard may not
// hold; it is empty if it does.
func (d *Directory) GuardShell(args []string, e *Environment) (guarded []string, warning string, err error) {
	home := e.values["HOME"]
	path := filepath.Join(d.path, "shellrc")
	var script, own string
	switch name := subprocess.Name(args[0]); {
	case name == "bash" && !slices.ContainsFunc(args[1:], func(arg string) bool { return arg != "-i" }):
		// Only -i is allowed, because a login shell ignores --rcfile.
		script = e.script(bashScript, posix)
		own = filepath.Join(home, ".bashrc")
		guarded = slices.Insert(slices.Clone(args), 1, "--rcfile", path)
	case name == "zsh":
		script = e.command("ZDOTDIR", posix) + "\n" + e.script(zshScript, posix)
		own = filepath.Join(cmp.Or(e.values["ZDOTDIR"], home), ".zshrc")
		guarded = args
		path = filepath.Join(d.path, ".zshenv")
		e.values["ZDOTDIR"] = d.path
	case name == "fish":
		script = e.script(fishScript, fish)
		own = filepath.Join(cmp.Or(e.values["XDG_CONFIG_HOME"], filepath.Join(home, ".config")), "fish", "config.fish")
		guarded = slices.Insert(slices.Clone(args), 1, "--init-command", "source "+fish.quote(path))
	default:
		return args, "if this shell's start-up files set KUBECONFIG, its commands do not go through kuberelay run", nil
	}
	if text, err := bounded.ReadFile(own); err == nil && execsAnotherShell().Match(text) {
		warning = own + " may replace the shell with another program: if KUBECONFIG is set there or later, commands do not go through kuberelay run"
	}
	defer d.advanceAccessTimes()
	return guarded, warning, os.WriteFile(path, []byte(script), 0o600)
}

// execsAnotherShell matches a line of a start-up file that replaces the shell, so that no later line runs.
var execsAnotherShell = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^[^#\n]*\bexec\s+\S*\b(bash|zsh|fish|nu|tmux|screen|zellij)\b`)
})

// syntax describes how a shell sets, unsets and quotes variables.
type syntax struct {
	set, unset string // format strings: set takes a name and a value, unset a name
	escapes    *strings.Replacer
}

var (
	posix = syntax{"export %s=%s", "unset %s", strings.NewReplacer(`'`, `'\''`)}
	// Erasing a universal variable of fish would erase it for good. An empty global one hides it.
	fish = syntax{
		"set -gx %s %s", "if set -qU %[1]s; set -gx %[1]s ''; else; set -eg %[1]s; end",
		strings.NewReplacer(`'`, `\'`, `\`, `\\`),
	}
)

func (s syntax) quote(text string) string { return "'" + s.escapes.Replace(text) + "'" }

// command returns the shell command that sets a variable to its value in e, or unsets it if e lacks it.
func (e *Environment) command(name string, s syntax) string {
	if value, found := e.values[name]; found {
		return fmt.Sprintf(s.set, name, s.quote(value))
	}
	return fmt.Sprintf(s.unset, name)
}

func (e *Environment) script(format string, s syntax) string {
	var restore []string
	for _, name := range e.guarded {
		restore = append(restore, e.command(name, s))
	}
	return fmt.Sprintf(format, strings.Join(restore, "\n"), s.quote(e.values["KUBECONFIG"]),
		s.quote(e.values[Variable]), s.quote(changedWarning))
}
