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
	var got []string
	for _, job := range regexp.MustCompile(`, steps: (.*)}`).FindAllStringSubmatch(readPage(t, ".github/workflows/ci.yml"), -1) {
		got = append(got, strings.Fields(job[1])...)
	}
	for _, step := range stepsOfCI(t) {
		if !slices.Contains(got, step) {
			t.Errorf("no job in .github/workflows/ci.yml runs the step %s", step)
		}
	}
}
