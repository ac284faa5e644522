package architecture

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// goVersions returns the supported versions of Go: that of go.mod, and the one that builds the image.
func goVersions(t *testing.T) (oldest, newest string) {
	t.Helper()
	return regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(readPage(t, "go.mod"))[1],
		regexp.MustCompile(`/golang:(\d+\.\d+) `).FindStringSubmatch(readPage(t, "deploy/Containerfile"))[1]
}

// With go-version-file, setup-go installs the patch that go.mod names, without later security fixes.
func TestWorkflowsUseTheNewestGo(t *testing.T) {
	_, newest := goVersions(t)
	setup := regexp.MustCompile(`go-version: ('` + regexp.QuoteMeta(newest) + `'|\$\{\{ matrix\.go }})\s+check-latest: true`)
	cacheKey := regexp.MustCompile(`(?m)^ +(key|restore-keys): .*`)
	workflows, err := fs.Glob(os.DirFS(root), ".github/workflows/*.yml")
	if err != nil || len(workflows) == 0 {
		t.Fatalf("no workflows: %v", err)
	}
	for _, file := range workflows {
		text := readPage(t, file)
		if strings.Count(text, "actions/setup-go") != len(setup.FindAllString(text, -1)) {
			t.Errorf("%s: give each setup-go go-version: '%s', or a matrix, and check-latest: true", file, newest)
		}
		for _, key := range cacheKey.FindAllString(text, -1) {
			if !strings.Contains(key, "outputs.go-version") {
				t.Errorf("%s: without Go's version in this key, builds stay cold after a new patch:\n%s", file, key)
			}
		}
	}
}

func stepsOfCI(t *testing.T) (steps []string) {
	t.Helper()
	for _, step := range regexp.MustCompile(`(?m)^\t\[(.+?)\]=`).FindAllStringSubmatch(readPage(t, ".ci/run"), -1) {
		steps = append(steps, step[1])
	}
	if len(steps) == 0 {
		t.Fatal("no step was found in .ci/run")
	}
	return steps
}

func TestTheWorkflowRunsEveryStepOfCI(t *testing.T) {
	oldest, newest := goVersions(t)
	want, got := map[string][]string{oldest: {"test", "race"}}, map[string][]string{}
	want[newest] = stepsOfCI(t)
	job := regexp.MustCompile(`go: '(.*)', steps: (.*)}`)
	for _, found := range job.FindAllStringSubmatch(readPage(t, ".github/workflows/ci.yml"), -1) {
		got[found[1]] = append(got[found[1]], strings.Fields(found[2])...)
	}
	for version, steps := range want {
		for _, step := range steps {
			if !slices.Contains(got[version], step) {
				t.Errorf("no job in .github/workflows/ci.yml runs the step %s with Go %s", step, version)
			}
		}
	}
}
