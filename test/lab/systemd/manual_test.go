package systemd

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// recipe returns the lines of the first block of commands below a heading of docs/hosts.md.
func recipe(t *testing.T, heading string) []string {
	t.Helper()
	return recipeIn(t, "docs/hosts.md", heading)
}

func recipeIn(t *testing.T, file, heading string) []string {
	t.Helper()
	page, err := os.ReadFile("../../../" + file)
	must(t, err)
	_, section, hasHeading := strings.Cut(string(page), "# "+heading+"\n")
	_, block, hasBlock := strings.Cut(section, "```sh\n")
	if !hasHeading || !hasBlock {
		t.Fatalf("%s has no commands below %q", file, heading)
	}
	block, _, _ = strings.Cut(block, "\n```")
	return strings.Split(block, "\n")
}

var (
	sshLine = regexp.MustCompile(`^(?:(.*) \| )?ssh (\S+) (.*)$`)
	scpLine = regexp.MustCompile(`^scp (\S+) (\S+):(\S+)$`)
)

// follow runs lines of the manual on the host, as root. The hosts have no SSH, so the test does
// what ssh and scp would do. It returns all output.
func (h *host) follow(hosts []*host, lines ...string) (output string) {
	h.t.Helper()
	named := func(name string) *host {
		return hosts[slices.IndexFunc(hosts, func(other *host) bool { return other.dnsName() == name })]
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
