package architecture

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const checksFile = ".ci/checks"

// manual is the tier that nothing runs automatically.
const manual = "manual"

var tiers = []string{"ci", "nightly", "explore", "security", manual}

var (
	comment    = regexp.MustCompile(`(?m)(^|\s)#.*$`)
	message    = regexp.MustCompile(`(echo|missing|lack|refuse|fail) "[^"]*"`)
	makeRule   = regexp.MustCompile(`(?m)^([a-z0-9-]+):(.*)\n((?:\t.*\n)*)`)
	makeCall   = regexp.MustCompile(`(?m)\bmake((?: [a-z][a-z0-9-]*)+)`)
	scriptCall = regexp.MustCompile(`hack/[\w-]+\.sh`)
	suiteCall  = regexp.MustCompile(`make suite NAME=([a-z0-9-]+)`)
	checkRow   = regexp.MustCompile(`(?m)^([a-z0-9-]+) +(\S+) *(.*)\n((?:\t.*\n)*)`)
	tierLine   = regexp.MustCompile(`(?m)^\t([a-z]+): .*\n`)
	// suiteTag finds a build constraint that is one word, and so may select a suite.
	suiteTag = regexp.MustCompile(`(?m)^//go:build (\w+)$`)
)

// check is an entry of checksFile.
type check struct {
	name, description string
	tiers             []string
	lines             string // the tiers' variables, and the command
}

func readChecks(t *testing.T) (all []check) {
	t.Helper()
	for _, row := range checkRow.FindAllStringSubmatch(readPage(t, checksFile), -1) {
		all = append(all, check{name: row[1], tiers: strings.Split(row[2], ","), description: row[3], lines: row[4]})
	}
	if len(all) == 0 {
		t.Fatalf("no check was found in %s", checksFile)
	}
	return all
}

func checksOf(t *testing.T, tier string) (names []string) {
	t.Helper()
	for _, c := range readChecks(t) {
		if slices.Contains(c.tiers, tier) {
			names = append(names, c.name)
		}
	}
	return names
}

func TestEveryCheckHasOneNameATierAndACommand(t *testing.T) {
	seen := map[string]bool{}
	for _, c := range readChecks(t) {
		if seen[c.name] {
			t.Errorf("%s has %s twice", checksFile, c.name)
		}
		seen[c.name] = true
		if c.description == "" || tierLine.ReplaceAllString(c.lines, "") == "" {
			t.Errorf("the check %s needs a description, and a command that is indented with a tab", c.name)
		}
		for _, tier := range c.tiers {
			if !slices.Contains(tiers, tier) {
				t.Errorf("the check %s has the tier %q, want some of %q", c.name, tier, tiers)
			}
		}
		for _, line := range tierLine.FindAllStringSubmatch(c.lines, -1) {
			if !slices.Contains(c.tiers, line[1]) {
				t.Errorf("the check %s has variables for %q, which is none of its tiers", c.name, line[1])
			}
		}
	}
}

func TestExpectedSkipsNameChecks(t *testing.T) {
	for _, line := range regexp.MustCompile(`(?m)^([^#\s]+) (\S+).*`).FindAllStringSubmatch(readPage(t, ".ci/expected-skips"), -1) {
		if !slices.Contains(checksOf(t, line[1]), line[2]) {
			t.Errorf(".ci/expected-skips: %q does not begin with a tier and one of its checks", line[0])
		}
	}
}

// calls is what the tiers run, directly or not.
type calls struct {
	recipes  map[string]string // of all targets; a check is a target like "suite mesh"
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
	for _, check := range readChecks(t) {
		c.recipes["suite "+check.name] = check.lines
	}
	return c
}

func callsOfTiers(t *testing.T) *calls {
	t.Helper()
	c := readTargets(t)
	for _, check := range readChecks(t) {
		if !slices.Contains(check.tiers, manual) {
			c.follow(t, "suite "+check.name, check.lines)
		}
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
		commands := suiteCall.FindAllString(text, -1)
		switch {
		case file == "CHANGELOG.md" || path.Dir(file) == "test/architecture":
			return nil
		case path.Ext(file) == ".md":
			commands = append(commands, command.FindAllString(text, -1)...)
		}
		for _, target := range targetsIn(strings.Join(commands, "\n")) {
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
	const advice = "run them in a check of " + checksFile
	c := callsOfTiers(t)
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
