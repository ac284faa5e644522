package architecture

import (
	"path"
	"regexp"
	"testing"
)

// goVersion returns the version of Go that the main module requires, without the patch.
func goVersion(t *testing.T) string {
	t.Helper()
	return regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(readPage(t, "go.mod"))[1]
}

// expectVersion checks that a file has the pattern, and that its group is the wanted version each time.
func expectVersion(t *testing.T, file, pattern, want string) {
	t.Helper()
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(readPage(t, file), -1)
	if len(matches) == 0 {
		t.Errorf("%s lacks %s", file, pattern)
	}
	for _, match := range matches {
		if match[1] != want {
			t.Errorf("%s has %q, want version %s", file, match[0], want)
		}
	}
}

func filesNamed(t *testing.T, name string) (files []string) {
	t.Helper()
	err := walk(func(file, _ string, _ bool) error {
		if path.Base(file) == name {
			files = append(files, file)
		}
		return nil
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("no file %s was found: %v", name, err)
	}
	return files
}

func TestEverythingNamesOneVersionOfGo(t *testing.T) {
	version := goVersion(t)
	for _, file := range filesNamed(t, "go.mod") {
		expectVersion(t, file, `(?m)^go (\d+\.\d+)`, version)
	}
	for _, page := range []string{"README.md", "CONTRIBUTING.md", "docs/start.md", "docs/testing.md"} {
		expectVersion(t, page, `\bGo (\d+\.\d+)`, version)
	}
	expectVersion(t, "deploy/Containerfile", `/golang:(\d+\.\d+) `, version)
}

func TestEverythingNamesOneVersionOfNode(t *testing.T) {
	version := regexp.MustCompile(`local wanted=(\d+)`).FindStringSubmatch(readPage(t, "hack/tools.sh"))[1]
	for _, file := range filesNamed(t, "package.json") {
		expectVersion(t, file, `"node": ">=(\d+)"`, version)
	}
	expectVersion(t, ".github/workflows/nightly.yml", `node-version: '(\d+)'`, version)
	expectVersion(t, "docs/testing.md", `Node\.js (\d+)`, version)
}
