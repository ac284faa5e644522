package architecture

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// recipeCall matches the calls with which test/lab/systemd takes a block from the manual.
	recipeCall = regexp.MustCompile(`\b(recipe|nthRecipe|nthDropIn)\([\w.]+, "([^"]+)", "([^"]+)"(?:, (\d+))?\)`)
	// forSystemd matches a block that has a systemctl command or a section of a unit file.
	forSystemd = regexp.MustCompile(`(?m)\bsystemctl\b|^\s*\[(Unit|Service|Socket|Timer|Install)\]$`)
)

// Only real systemd shows whether a recipe works with socket units and credentials.
func TestEveryRecipeWithSystemctlRunsOnSystemd(t *testing.T) {
	var recipes []string
	run := map[string]bool{}
	err := walk(func(file, text string, _ bool) error {
		switch {
		case path.Dir(file) == "test/lab/systemd":
			for _, call := range recipeCall.FindAllStringSubmatch(text, -1) {
				language := "sh"
				if call[1] == "nthDropIn" {
					language = "ini"
				}
				run[blockName("docs/"+call[2], call[3], language, cmp.Or(call[4], "1"))] = true
			}
		case file == "docs/commands.md": // It repeats the help, whose examples are parts of the recipes.
		case file == "README.md", path.Dir(file) == "docs" && path.Ext(file) == ".md":
			recipes = append(recipes, systemdBlocks(file, text)...)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(recipes) == 0 {
		t.Fatal("the manual has no block with systemctl: this test looks at the wrong tree")
	}
	for _, name := range recipes {
		if !run[name] {
			t.Errorf("%s: no test in test/lab/systemd runs it; see manual_test.go there", name)
		}
	}
}

func TestSystemdBlocksAreCountedBySectionAndLanguage(t *testing.T) {
	page := strings.Join([]string{
		"## One", "Run `systemctl status`.", "```sh", "# a comment", "ls", "```", "```ini", "[Socket]", "```", "```sh", "ssh a systemctl stop b", "```",
		"### Two", "- In a list:", "  ```sh", "  systemctl start b", "  ```",
	}, "\n")
	want := []string{`a.md, "One", ini block 1`, `a.md, "One", sh block 2`, `a.md, "Two", sh block 1`}
	if got := systemdBlocks("a.md", page); !slices.Equal(got, want) {
		t.Errorf("systemdBlocks() = %q, want %q", got, want)
	}
}

func blockName(file, heading, language, number string) string {
	return fmt.Sprintf("%s, %q, %s block %s", file, heading, language, number)
}

// systemdBlocks returns the names of a page's fenced blocks that are for systemd.
func systemdBlocks(file, text string) (names []string) {
	var heading, language, block string
	inBlock := false
	count := map[string]int{} // blocks of the section, by language
	for line := range strings.Lines(text) {
		info, isFence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case isFence && inBlock:
			inBlock = false
			if forSystemd.MatchString(block) {
				names = append(names, blockName(file, heading, language, fmt.Sprint(count[language])))
			}
		case isFence:
			inBlock = true
			language = info
			block = ""
			count[language]++
		case inBlock:
			block += line
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
			clear(count)
		}
	}
	return names
}
