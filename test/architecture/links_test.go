package architecture

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

var (
	fencedCode   = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	inlineCode   = regexp.MustCompile("`[^`\n]*`")
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	headingLine  = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInAnchor  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	// pageMention is a page of the manual as code, messages and alert rules name it.
	pageMention = regexp.MustCompile(`(?:^|[^\w/]|\./|/blob/main/|/doc/kuberelay/|\$page/)(docs/[\w/-]+\.md(?:#[\w-]+)?)`)
)

// A renamed page or heading must not leave a dead link in the manual, nor in a
// help text, an error message or an alert.
func TestLinksResolve(t *testing.T) {
	checked, dead := deadLinks(t, os.DirFS(root))
	if checked < 100 {
		t.Errorf("only %d links found", checked)
	}
	for _, link := range dead {
		t.Error(link)
	}
}

func TestTheIndexListsEveryPage(t *testing.T) {
	const index = "docs/README.md"
	pages, err := fs.Glob(os.DirFS(root), "docs/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no pages found in docs: %v", err)
	}
	// A page that is only a variant of another is reached from there.
	listedIn := map[string]string{"docs/test-servers.md": "docs/start.md"}
	for _, page := range pages {
		list, variant := listedIn[page]
		if !variant {
			list = index
		}
		if page != index && !slices.Contains(linkTargets(list, readPage(t, list)), page) {
			t.Errorf("%s does not link to %s", list, page)
		}
	}
}

func TestTheADRIndexHasEachPagesTitle(t *testing.T) {
	const index = "docs/adr/README.md"
	pages, err := fs.Glob(os.DirFS(root), "docs/adr/[0-9]*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no pages found in docs/adr: %v", err)
	}
	rows := readPage(t, index)
	for _, page := range pages {
		heading, _, _ := strings.Cut(readPage(t, page), "\n")
		number, title, _ := strings.Cut(strings.TrimPrefix(heading, "# "), ": ")
		want := fmt.Sprintf("| [%s](%s) | %s |", number, path.Base(page), title)
		if !strings.Contains(rows, want) {
			t.Errorf("%s lacks the row %s", index, want)
		}
	}
}

func TestDeadLinksAreFound(t *testing.T) {
	_, got := deadLinks(t, fstest.MapFS{
		"README.md": {Data: []byte("[a](docs/a.md#http2-and-x) [b](docs/b.md) [web](https://example.org/c.md) `[code](d.md)`")},
		"docs/a.md": {Data: []byte("## HTTP/2 and `x`\n```sh\n# comment\n```\n[up](../README.md) [no heading](#comment)")},
		"help.go":   {Data: []byte(`"see docs/a.md#gone, docs/a.md, or https://example.org/docs/other.md"`)},
	})
	want := []string{"README.md: there is no docs/b.md", "docs/a.md: there is no docs/a.md#comment", "help.go: there is no docs/a.md#gone"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("dead links (-want +got):\n%s", diff)
	}
}

// deadLinks checks the links of all text files in a tree.
func deadLinks(t *testing.T, tree fs.FS) (checked int, dead []string) {
	t.Helper()
	anchors := map[string][]string{}
	err := fs.WalkDir(tree, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "dist", "node_modules", "testdata"}, entry.Name()):
			return fs.SkipDir
		case !entry.Type().IsRegular(), entry.Name() == "links_test.go":
			return nil
		}
		text, err := fs.ReadFile(tree, file)
		for _, target := range linkTargets(file, string(text)) {
			checked++
			if !resolves(tree, anchors, target) {
				dead = append(dead, file+": there is no "+target)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return checked, dead
}

// linkTargets returns what a file links to in the repository, as paths from the
// root with an optional #anchor.
func linkTargets(file, text string) (targets []string) {
	if path.Ext(file) != ".md" {
		for line := range strings.Lines(text) {
			if !strings.Contains(line, "docs/") { // much faster than the regular expression
				continue
			}
			for _, m := range pageMention.FindAllStringSubmatch(line, -1) {
				targets = append(targets, m[1])
			}
		}
		return targets
	}
	prose := inlineCode.ReplaceAllString(fencedCode.ReplaceAllString(text, ""), "")
	for _, m := range markdownLink.FindAllStringSubmatch(prose, -1) {
		switch link := m[1]; {
		case strings.HasPrefix(link, "#"):
			targets = append(targets, file+link)
		case !strings.Contains(link, ":"):
			targets = append(targets, path.Join(path.Dir(file), link))
		}
	}
	return targets
}

// resolves reports whether the target's file exists, and has the target's anchor: in HTML, or as
// the one that GitHub gives a heading. It keeps the anchors of each file in anchors.
func resolves(tree fs.FS, anchors map[string][]string, target string) bool {
	file, anchor, found := strings.Cut(target, "#")
	if !found {
		_, err := fs.Stat(tree, file)
		return err == nil
	}
	if anchors[file] == nil {
		text, err := fs.ReadFile(tree, file)
		if err != nil {
			return false
		}
		for _, m := range headingLine.FindAllStringSubmatch(fencedCode.ReplaceAllString(string(text), ""), -1) {
			anchors[file] = append(anchors[file], strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
		}
	}
	return slices.Contains(anchors[file], anchor)
}
