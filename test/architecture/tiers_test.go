package architecture

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tiers are the files from which all automatic runs begin. .ci/run calls make test.
var tiers = []string{".ci/run", ".ci/nightly-parts", ".github/workflows/vulnerabilities.yml"}

// suites has a case for each name of make suite. Here, such a case is a target like "suite mesh".
const suites = "hack/suite.sh"

// inNoTier are the targets that no tier needs to call, with the reason.
var inNoTier = map[string]string{
	"help":          "no test",
	"install":       "test/lab/docs runs it",
	"try":           "test/try has its test",
	"lab":           "no test",
	"dev":           "no test",
	"clean":         "no test",
	"fmt":           "no test",
	"pgo":           "no test",
	"nightly":       "a tier",
	"suite picture": "no test",
	"suite shrink":  "no test",
	"suite stalls":  "it repeats other tests",
}

var (
	comment    = regexp.MustCompile(`(?m)(^|\s)#.*$`)
	message    = regexp.MustCompile(`(echo|missing|lack|refuse|fail) "[^"]*"`)
	makeRule   = regexp.MustCompile(`(?m)^([a-z0-9-]+):(.*)\n((?:\t.*\n)*)`)
	makeCall   = regexp.MustCompile(`(?m)\bmake((?: [a-z][a-z0-9-]*)+)`)
	scriptCall = regexp.MustCompile(`hack/[\w-]+\.sh`)
	suiteCase  = regexp.MustCompile(`(?m)^([a-z0-9-]+)\).*\n((?:\t.*\n)*)`)
	suiteCall  = regexp.MustCompile(`(?:make suite NAME=|hack/suite\.sh )([a-z0-9-]+)`)
	// suiteTag finds a build constraint that is one word, and so may select a suite.
	suiteTag = regexp.MustCompile(`(?m)^//go:build (\w+)$`)
)

// calls is what the tiers run, directly or not.
type calls struct {
	recipes  map[string]string // of all targets
	reached  map[string]bool   // targets and scripts
	commands []string          // the lines of those
}

func readTargets(t *testing.T) *calls {
	t.Helper()
	c := &calls{recipes: map[string]string{}, reached: map[string]bool{}}
	makefile := comment.ReplaceAllString(readPage(t, "Makefile"), "")
	for _, rule := range makeRule.FindAllStringSubmatch(makefile, -1) {
		c.recipes[rule[1]] = "make" + rule[2] + "\n" + rule[3] // Prerequisites count as calls.
	}
	for _, rule := range suiteCase.FindAllStringSubmatch(readPage(t, suites), -1) {
		c.recipes["suite "+rule[1]] = rule[2]
	}
	return c
}

func callsOfTiers(t *testing.T) *calls {
	t.Helper()
	c := readTargets(t)
	c.reached[suites] = true // Only the cases that are called count.
	for _, file := range tiers {
		c.follow(t, file, readPage(t, file))
	}
	return c
}

// follow records a target or a script, and all that it calls.
func (c *calls) follow(t *testing.T, name, text string) {
	t.Helper()
	if c.reached[name] {
		return
	}
	c.reached[name] = true
	text = message.ReplaceAllString(comment.ReplaceAllString(text, ""), "")
	c.commands = append(c.commands, strings.Split(text, "\n")...)
	for _, target := range targetsIn(text) {
		if c.recipes[target] == "" {
			t.Errorf("%s calls make %s, which does not exist", name, target)
		}
		c.follow(t, target, c.recipes[target])
	}
	for _, script := range scriptCall.FindAllString(text, -1) {
		c.follow(t, script, readPage(t, script))
	}
}

func targetsIn(text string) (targets []string) {
	for _, call := range makeCall.FindAllStringSubmatch(text, -1) {
		targets = append(targets, strings.Fields(call[1])...)
	}
	for _, call := range suiteCall.FindAllStringSubmatch(text, -1) {
		targets = append(targets, "suite "+call[1])
	}
	return targets
}

func (c *calls) has(pattern string) bool {
	return slices.ContainsFunc(c.commands, regexp.MustCompile(pattern).MatchString)
}

func TestTheTargetsThatPagesNameExist(t *testing.T) {
	recipes, checked := readTargets(t).recipes, 0
	command := regexp.MustCompile("(?m)(?:^|`)make [^`#\n]+")
	err := walk(func(file, text string, _ bool) error {
		if path.Ext(file) != ".md" {
			return nil
		}
		for _, target := range targetsIn(strings.Join(command.FindAllString(text, -1), "\n")) {
			if checked++; recipes[target] == "" {
				t.Errorf("%s names make %s, which does not exist", file, target)
			}
		}
		return nil
	})
	if err != nil || checked == 0 {
		t.Errorf("%d targets were found in the pages: %v", checked, err)
	}
}

// isSeparateSuite reports whether dir is a folder of a module that packages_of in hack/tools.sh omits.
func isSeparateSuite(dir string) bool {
	included, hasSuites := map[string][]string{"test/lab": {"cmd", "internal"}, "test/e2e": {"verdicts"}}[path.Dir(dir)]
	return hasSuites && !slices.Contains(included, path.Base(dir))
}

// A suite that runs only when somebody remembers it soon stops working.
func TestNoSuiteIsInNoTier(t *testing.T) {
	const advice = "call it in .ci/run, or give it a line in .ci/nightly-parts"
	c := callsOfTiers(t)
	for _, target := range slices.Sorted(maps.Keys(c.recipes)) {
		if !c.reached[target] && inNoTier[target] == "" {
			t.Errorf("make %s is in no tier: %s", target, advice)
		}
	}
	for target := range inNoTier {
		if c.recipes[target] == "" || c.reached[target] {
			t.Errorf("inNoTier has %s, which is gone or in a tier", target)
		}
	}

	modules, tests, tags := map[string]bool{}, []string{}, map[string]string{}
	err := walk(func(file, text string, _ bool) error {
		if path.Base(file) == "go.mod" {
			modules[path.Dir(file)] = true
		}
		if strings.HasSuffix(file, "_test.go") {
			tests = append(tests, file)
			if tag := suiteTag.FindStringSubmatch(text); tag != nil && !slices.Contains([]string{"linux", "unix", "race"}, tag[1]) {
				tags[tag[1]] = file
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	// make test has the main module. Files with a tag need a command that gives it.
	tested := map[string]bool{}
	for _, file := range tests {
		dir := path.Dir(file)
		for !modules[dir] && !isSeparateSuite(dir) {
			dir = path.Dir(dir)
		}
		tested[dir] = true
	}
	delete(tested, ".")
	for _, dir := range slices.Sorted(maps.Keys(tested)) {
		if !c.has(`(go -C ` + dir + ` test|cd ` + dir + `($| && .*go test)|hack/test\.sh.* ` + dir + `( |$))`) {
			t.Errorf("the tests of %s are in no tier: %s", dir, advice)
		}
	}
	for _, tag := range slices.Sorted(maps.Keys(tags)) {
		if !c.has(`\btest .*-tags=` + tag + `\b`) {
			t.Errorf("the tests with the tag %s, such as %s, are in no tier: %s", tag, tags[tag], advice)
		}
	}
}
