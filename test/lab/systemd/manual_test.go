package systemd

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// This file reads the manual. test/architecture looks for the calls of recipe, nthRecipe and
// nthDropIn, to check that no block with systemctl is left out, so give them literal arguments.

var (
	nextHeading = regexp.MustCompile(`\n##+ `)
	shellBlock  = regexp.MustCompile("(?s)```sh\n(.*?)\n```")
	yamlBlock   = regexp.MustCompile("(?s)```yaml\n(.*?)```")
	iniBlock    = regexp.MustCompile("(?s)```ini\n(.*?)\n```")
	editCommand = regexp.MustCompile("`(systemctl edit [^`]+)`")
)

// section returns the text between a heading of a page in docs and the next heading.
func section(t *testing.T, page, heading string) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/" + page)
	must(t, err)
	_, below, found := strings.Cut(string(text), "# "+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q", page, heading)
	}
	return nextHeading.Split(below, 2)[0]
}

// recipe returns the commands of a section's first sh block.
func recipe(t *testing.T, page, heading string) []string {
	t.Helper()
	return nthRecipe(t, page, heading, 1)
}

// nthRecipe returns the commands of a section's n-th sh block, counted from 1. Continued lines are joined.
func nthRecipe(t *testing.T, page, heading string, n int) []string {
	t.Helper()
	blocks := shellBlock.FindAllStringSubmatch(section(t, page, heading), -1)
	if len(blocks) < n {
		t.Fatalf("%s has %d sh blocks below %q, want at least %d", page, len(blocks), heading, n)
	}
	return strings.Split(strings.ReplaceAll(blocks[n-1][1], "\\\n", ""), "\n")
}

// copyAdminKubeconfig is the line of a recipe at which the reader needs admin.kubeconfig.
const copyAdminKubeconfig = "# … copy an administrator's kubeconfig here."

// nthYAML returns a section's n-th yaml block, counted from 1.
func nthYAML(t *testing.T, page, heading string, n int) string {
	t.Helper()
	blocks := yamlBlock.FindAllStringSubmatch(section(t, page, heading), -1)
	if len(blocks) < n {
		t.Fatalf("%s has %d yaml blocks below %q, want at least %d", page, len(blocks), heading, n)
	}
	return blocks[n-1][1]
}

// withThePackage replaces each command that has the comment "with the package: OTHER" with OTHER.
func withThePackage(lines []string) (replaced []string) {
	for _, line := range lines {
		if _, other, found := strings.Cut(line, "# with the package: "); found {
			line = other
		}
		replaced = append(replaced, line)
	}
	return replaced
}

// inlineCommand returns the first command in a section's prose that begins with a prefix.
func inlineCommand(t *testing.T, page, heading, prefix string) string {
	t.Helper()
	match := regexp.MustCompile("`(" + regexp.QuoteMeta(prefix) + "[^`]*)`").FindStringSubmatch(section(t, page, heading))
	if match == nil {
		t.Fatalf("%s has no command %q below %q", page, prefix, heading)
	}
	return match[1]
}

// dropIn is an ini block of the manual, with the last systemctl edit command before it.
type dropIn struct{ command, text string }

// nthDropIn returns a section's n-th ini block, counted from 1.
func nthDropIn(t *testing.T, page, heading string, n int) dropIn {
	t.Helper()
	text := section(t, page, heading)
	blocks := iniBlock.FindAllStringSubmatchIndex(text, -1)
	if len(blocks) < n {
		t.Fatalf("%s has %d ini blocks below %q, want at least %d", page, len(blocks), heading, n)
	}
	begin, end := blocks[n-1][2], blocks[n-1][3]
	commands := editCommand.FindAllStringSubmatch(text[:begin], -1)
	if len(commands) == 0 {
		t.Fatalf("%s does not say which unit to edit below %q", page, heading)
	}
	return dropIn{command: commands[len(commands)-1][1], text: text[begin:end]}
}

// stopCommand returns the manual's command that stops the service for good.
func stopCommand(t *testing.T) string {
	t.Helper()
	return strings.Join(recipe(t, "install.md", "Stop the service"), " && ")
}

// startCommand returns the manual's command that undoes stopCommand.
func startCommand(t *testing.T) string {
	t.Helper()
	return strings.Join(nthRecipe(t, "install.md", "Stop the service", 2), " && ")
}
