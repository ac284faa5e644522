package architecture

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// notUpdated are the modules without updates, with the reason.
var notUpdated = map[string]string{
	"/test/oldclient":          "it shows that old clients work",
	"/test/lab/clients/gitops": "gitops-engine builds only with the Kubernetes modules that it names",
}

// A module that dependabot does not know gets no security updates, and nobody
// notices.
func TestDependabotKnowsEveryModule(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, ".github", "dependabot.yml"))
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Updates []struct {
			Ecosystem   string   `json:"package-ecosystem"`
			Directories []string `json:"directories"`
		} `json:"updates"`
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	var known []string
	for _, u := range file.Updates {
		if u.Ecosystem == "gomod" {
			known = append(known, u.Directories...)
		}
	}
	var modules []string
	err = walk(func(file, _ string, _ bool) error {
		if module := path.Join("/", path.Dir(file)); path.Base(file) == "go.mod" && notUpdated[module] == "" {
			modules = append(modules, module)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(known)
	slices.Sort(modules)
	if !slices.Equal(known, modules) {
		t.Errorf(".github/dependabot.yml has the modules\n%v, and the repository\n%v", known, modules)
	}
}

// What CONTRIBUTING.md asks a newcomer to change is there, exactly once.
func TestTheFirstChangeCanBeMade(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "CONTRIBUTING.md"))
	if err != nil {
		t.Fatal(err)
	}
	changes := strings.Split(string(text), "```diff\n--- ")[1:]
	if len(changes) == 0 {
		t.Error("there is nothing to change")
	}
	for _, change := range changes {
		diff, _, _ := strings.Cut(change, "```")
		file, diff, _ := strings.Cut(diff, "\n")
		source, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Error(err)
		}
		for line := range strings.Lines(diff) {
			if old, removed := strings.CutPrefix(line, "-"); removed && strings.Count(string(source), old) != 1 {
				t.Errorf("%s does not have this line, or more than once:\n%s", file, old)
			}
		}
	}
}

func TestEveryReleaseHasItsNotes(t *testing.T) {
	changelog := readPage(t, "CHANGELOG.md")
	releases := regexp.MustCompile(`(?m)^(v\S+) [0-9a-f]{40}$`).FindAllStringSubmatch(readPage(t, "hack/releases.txt"), -1)
	sections := regexp.MustCompile(`(?m)^## (v\S+) \(\d{4}-\d\d-\d\d\)$`).FindAllStringSubmatch(changelog, -1)
	if len(sections) == len(releases)+1 { // A release's commit cannot name itself.
		sections = sections[1:]
	}
	if len(releases) == 0 || !slices.EqualFunc(releases, sections, func(a, b []string) bool { return a[1] == b[1] }) {
		t.Errorf("hack/releases.txt has the releases\n%q, and CHANGELOG.md\n%q", releases, sections)
	}
}

// Operators read the steps of each release that they pass, and hack/release-notes.sh publishes them.
func TestEveryReleaseBeginsWithItsUpgradeSteps(t *testing.T) {
	kinds := []string{"Security", "Added", "Changed", "Fixed"}
	for _, section := range strings.Split(readPage(t, "CHANGELOG.md"), "\n## ")[1:] {
		release, _, _ := strings.Cut(section, "\n")
		parts := strings.Split(section, "\n### ")[1:]
		if len(parts) == 0 || !strings.HasPrefix(parts[0], "Upgrade steps\n") {
			t.Errorf("%s does not begin with ### Upgrade steps", release)
			continue
		}
		for _, part := range parts[1:] {
			if title, _, _ := strings.Cut(part, "\n"); !slices.Contains(kinds, title) {
				t.Errorf("%s has the heading %q, want one of %q", release, title, kinds)
			}
		}
		if strings.Index(parts[0], "\n#### Security\n") > strings.Index(parts[0], "\n#### ") {
			t.Errorf("%s has other steps before those for security", release)
		}
		for line := range strings.Lines(parts[0]) {
			isStep := strings.HasPrefix(line, "- **If** ") && strings.Contains(line, ", because ")
			if strings.HasPrefix(line, "- ") && !isStep {
				t.Errorf("%s has a step that is not \"**If** condition, do action, because consequence\":\n%s", release, line)
			}
		}
	}
}
