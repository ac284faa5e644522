package systemd

import "strings"

// follow runs lines of the manual on the host, as root. It returns all output.
func (h *host) follow(lines ...string) (output string) {
	h.t.Helper()
	for _, line := range lines {
		output += h.run(line) + "\n"
	}
	h.t.Logf("%s# %s\n%s", h.name, strings.Join(lines, "\n# "), output)
	return output
}

// awaitOutput waits until a script prints a text, whatever its exit code is.
func (h *host) awaitOutput(script, text string) {
	h.t.Helper()
	h.await(text+" from "+script+" on "+h.name, waitLimit, func() string {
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
