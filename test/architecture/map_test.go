package architecture

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// mapPage has the map of folders. A row of the map begins with folders, and names
// their subfolders in its second cell.
const mapPage = "docs/architecture.md"

var (
	// codeSpan finds what Markdown sets as code within a line.
	codeSpan = regexp.MustCompile("`([^`\n]+)`")
	// mapRow finds the two cells of a row of the map.
	mapRow = regexp.MustCompile("(?m)^\\| (`[^|]+) \\| ([^|]+) \\|$")
	// plainPath matches a relative path without patterns or placeholders.
	plainPath = regexp.MustCompile(`^[\w.-]+(/[\w.-]+)+$`)
	// goMention finds a Go file, a test, or a test in a file.
	goMention = regexp.MustCompile("`(Test\\w+)`(?: in `([\\w./-]+\\.go)`)?|`([\\w./-]+\\.go)`")
	// testFunc finds the declaration of a test.
	testFunc = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
)

func TestTheMapIsComplete(t *testing.T) {
	mapped := mappedFolders(t)
	wanted := map[string]bool{}
	err := walk(func(file, _ string, _ bool) error {
		parts := strings.Split(file, "/")
		if len(parts) > 1 && !strings.HasPrefix(file, ".") && parts[0] != "internal" {
			wanted[parts[0]] = true
		}
		if len(parts) > 2 && (parts[0] == "internal" || parts[0] == "test") {
			wanted[path.Join(parts[:2]...)] = true
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range goFiles(t) {
		wanted[s.pkg] = true
	}
	for _, folder := range slices.Sorted(maps.Keys(wanted)) {
		if !mapped[folder] {
			t.Errorf("the map in %s lacks %s: name it in its parent's row, or give it a row", mapPage, folder)
		}
	}
	for _, folder := range slices.Sorted(maps.Keys(mapped)) {
		if !exists(folder) {
			t.Errorf("the map in %s has %s, which does not exist", mapPage, folder)
		}
	}
}

// With a proxy and an internal/proxy, a reader has to search both.
func TestNoFolderHasATwin(t *testing.T) {
	for folder := range mappedFolders(t) {
		if exists(path.Join("internal", folder)) {
			t.Errorf("%s has the twin internal/%[1]s: merge them, or name the feature", folder)
		}
	}
}

// mappedFolders returns the folders that the map names, as paths below the root.
func mappedFolders(t *testing.T) map[string]bool {
	t.Helper()
	_, section, found := strings.Cut(readPage(t, mapPage), "\n## Folders\n")
	if !found {
		t.Fatalf("%s has no section Folders", mapPage)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	mapped := map[string]bool{}
	for _, row := range mapRow.FindAllStringSubmatch(section, -1) {
		for _, folder := range codeSpans(row[1]) {
			mapped[folder] = true
			for _, subfolder := range codeSpans(row[2]) {
				mapped[path.Join(folder, subfolder)] = true
			}
		}
	}
	return mapped
}

// A path is recognized by its first folder, so that net/http or pods/proxy is not taken for one.
func TestPathsInTheContributorsPagesExist(t *testing.T) {
	pages, err := filepath.Glob(filepath.Join(root, "docs", "adr", "*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("no decisions found in docs/adr: %v", err)
	}
	for i, page := range pages {
		pages[i] = "docs/adr/" + filepath.Base(page)
	}
	checked := 0
	for _, page := range append(pages, mapPage, "CONTRIBUTING.md") {
		for _, span := range codeSpans(readPage(t, page)) {
			first, _, _ := strings.Cut(span, "/")
			if !plainPath.MatchString(span) || skipped[first] || !exists(first) {
				continue
			}
			checked++
			if !exists(span) {
				t.Errorf("%s names %s, which does not exist", page, span)
			}
		}
	}
	if checked == 0 {
		t.Error("no path was found in any page")
	}
}

// The tests that the page names for the core features are among those of make test.
func TestTheFilesAndTestsOfTheMapExist(t *testing.T) {
	files := map[string]string{}
	err := walk(func(file, text string, _ bool) error {
		if path.Ext(file) == ".go" && !strings.HasPrefix(text, "//go:build slow") {
			files[file] = text
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	page := readPage(t, mapPage)
	if !strings.Contains(page, "`Test") {
		t.Errorf("%s names no test", mapPage)
	}
	for _, mention := range missingGoCode(page, files) {
		t.Errorf("%s names %s, which does not exist, or needs the tag slow", mapPage, mention)
	}
}

func TestMissingGoCodeIsFound(t *testing.T) {
	files := map[string]string{"a/a.go": "", "a/a_test.go": "func TestA(t *testing.T) {}\n// func TestB("}
	want := []string{"`b/a.go`", "`a.go`", "`TestB`", "`TestA` in `a/a.go`", "`TestA` in `b/a_test.go`"}
	page := "`a/a.go`, `TestA`, `TestA` in `a/a_test.go`, " + strings.Join(want, ", ")
	if diff := cmp.Diff(want, missingGoCode(page, files)); diff != "" {
		t.Errorf("missing (-want +got):\n%s", diff)
	}
}

// missingGoCode returns a page's mentions of Go files and tests that do not exist. files has the text of each
// Go file by its path below the root, which is also how the page has to name it.
func missingGoCode(page string, files map[string]string) (missing []string) {
	declaredIn := map[string][]string{}
	for file, text := range files {
		if strings.HasSuffix(file, "_test.go") {
			for _, m := range testFunc.FindAllStringSubmatch(text, -1) {
				declaredIn[m[1]] = append(declaredIn[m[1]], file)
			}
		}
	}
	for _, m := range goMention.FindAllStringSubmatch(page, -1) {
		var found bool
		switch test, testFile, file := m[1], m[2], m[3]; {
		case testFile != "":
			found = slices.Contains(declaredIn[test], testFile)
		case test != "":
			found = len(declaredIn[test]) > 0
		default:
			_, found = files[file]
		}
		if !found {
			missing = append(missing, m[0])
		}
	}
	return missing
}

func codeSpans(text string) []string {
	var spans []string
	for _, m := range codeSpan.FindAllStringSubmatch(text, -1) {
		spans = append(spans, m[1])
	}
	return spans
}

func readPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func exists(file string) bool {
	_, err := os.Stat(filepath.Join(root, file))
	return err == nil
}
