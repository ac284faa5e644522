package architecture

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// With go-version-file, setup-go installs the patch that go.mod names, without later security fixes.
func TestWorkflowsUseTheNewestPatchOfGo(t *testing.T) {
	version := goVersion(t)
	setup := regexp.MustCompile(`go-version: '` + regexp.QuoteMeta(version) + `'\s+check-latest: true`)
	cacheKey := regexp.MustCompile(`(?m)^ +(key|restore-keys): .*`)
	workflows, err := fs.Glob(os.DirFS(root), ".github/workflows/*.yml")
	if err != nil || len(workflows) == 0 {
		t.Fatalf("no workflows: %v", err)
	}
	for _, file := range workflows {
		text := readPage(t, file)
		if strings.Count(text, "actions/setup-go") != len(setup.FindAllString(text, -1)) {
			t.Errorf("%s: give each setup-go go-version: '%s' and check-latest: true", file, version)
		}
		for _, key := range cacheKey.FindAllString(text, -1) {
			if !strings.Contains(key, "outputs.go-version") {
				t.Errorf("%s: without Go's version in this key, builds stay cold after a new patch:\n%s", file, key)
			}
		}
	}
}

func TestTheWorkflowRunsEveryCheckOfCI(t *testing.T) {
	var got []string
	for _, job := range regexp.MustCompile(`, steps: (.*)}`).FindAllStringSubmatch(readPage(t, ".github/workflows/ci.yml"), -1) {
		got = append(got, strings.Fields(job[1])...)
	}
	want := checksOf(t, "ci")
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("the jobs in .github/workflows/ci.yml run\n%v, and the tier ci has\n%v", got, want)
	}
}
