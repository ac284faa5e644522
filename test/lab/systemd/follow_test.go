package systemd

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	sshLine = regexp.MustCompile(`^(?:(.*) \| )?ssh (\S+) (.*)$`)
	scpLine = regexp.MustCompile(`^scp (\S+) (\S+):(\S+)$`)
)

// follow runs lines of the manual on the host, as root. The hosts have no SSH, so the test does
// what ssh and scp would do. It returns all output.
func (h *host) follow(hosts []*host, lines ...string) (output string) {
	h.t.Helper()
	named := func(name string) *host {
		return hosts[slices.IndexFunc(hosts, func(other *host) bool { return strings.HasPrefix(name, other.name+".") })]
	}
	for _, line := range lines {
		ssh, scp := sshLine.FindStringSubmatch(line), scpLine.FindStringSubmatch(line)
		switch {
		case scp != nil: // like cp, scp keeps the owner of a file that exists
			must(h.t, command("cp", filepath.Join(h.files, scp[1]), filepath.Join(named(scp[2]).files, scp[3])))
		case ssh != nil && ssh[1] != "":
			h.run(ssh[1] + " > /piped")
			h.copyTo(named(ssh[2]), "piped", "root:")
			output += named(ssh[2]).run("cat /piped | "+ssh[3]) + "\n"
		case ssh != nil:
			output += named(ssh[2]).run(ssh[3]) + "\n"
		default:
			output += h.run(line) + "\n"
		}
	}
	h.t.Logf("%s# %s\n%s", h.name, strings.Join(lines, "\n# "), output)
	return output
}

// awaitOutput waits until a script prints a text, whatever its exit code is.
func (h *host) awaitOutput(script, text string) {
	h.t.Helper()
	h.await(text+" from "+script+" on "+h.name, patience, func() string {
		if out, _ := h.try(script); !strings.Contains(out, text) {
			return "it prints:\n" + out
		}
		return ""
	})
}

// edit runs the systemctl edit command of a drop-in, and enters its text after any that is there.
func (h *host) edit(d dropIn) {
	h.t.Helper()
	unit := strings.TrimPrefix(d.command, "systemctl edit ")
	if !strings.Contains(unit, ".") {
		unit += ".service"
	}
	override := "/etc/systemd/system/" + unit + ".d/override.conf"
	before := h.run("if test -e " + override + "; then cat " + override + "; fi")
	h.write("/entered", before+"\n"+d.text+"\n", 0o644, "root:")
	// systemctl edit needs a terminal, which script provides.
	h.run("SYSTEMD_EDITOR='cp /entered' script --quiet --return --command '" + d.command + "' /dev/null")
	h.t.Logf("%s# %s\n%s", h.name, d.command, d.text)
}
