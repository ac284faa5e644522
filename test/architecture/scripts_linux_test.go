//go:build slow

package architecture

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// checkout is a folder with copies of some of the repository's files.
type checkout struct {
	t   *testing.T
	dir string
}

func newCheckout(t *testing.T, files ...string) checkout {
	t.Helper()
	c := checkout{t, t.TempDir()}
	for _, file := range files {
		c.write(file, readPage(t, file))
	}
	return c
}

func (c checkout) write(file, text string) {
	c.t.Helper()
	// Through a shell, because a program that this process has open for writing cannot be started.
	cmd := exec.Command("sh", "-c", `mkdir -p "${1%/*}" && cat >"$1" && chmod +x "$1"`, "sh", filepath.Join(c.dir, file))
	cmd.Stdin = strings.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("write %s: %v: %s", file, err, out)
	}
}

// run runs a shell command, with the checkout's folder bin first in PATH and no other settings.
func (c checkout) run(command string) (output string, ok bool) {
	cmd := exec.CommandContext(c.t.Context(), "bash", "-ec", command)
	cmd.Dir = c.dir
	cmd.Env = []string{"PATH=" + filepath.Join(c.dir, "bin") + ":" + os.Getenv("PATH"), "HOME=" + c.dir}
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err == nil
}

// expect compares a command's output with a regular expression, and its result with wantOK.
func (c checkout) expect(command string, wantOK bool, pattern string) {
	c.t.Helper()
	if out, ok := c.run(command); ok != wantOK || !regexp.MustCompile("(?s)"+pattern).MatchString(out) {
		c.t.Errorf("%s: success is %v, want %v and an output that matches %s:\n%s", command, ok, wantOK, pattern, out)
	}
}

// The real scripts run, with a make that only prints what each case says.
func TestATierFailsOnWhatItDoesNotRun(t *testing.T) {
	const skip = `echo "    --- SKIP: TestA/b (0.00s)"`
	const skipInPage = `[ "$2" != NAME=page ] || printf '%s\n' '--- SKIP: m/test/page TestA/b' '--- SKIP: TestA/b (0.00s)' '4 passed, 0 failed, 1 skipped'`
	for _, tt := range []struct {
		name, command, make, expected string
		ok                            bool
		want                          string
	}{
		{name: "all steps run, after tools and prepare", command: ".ci/run", ok: true, want: fmt.Sprintf(`\n%d passed, 0 failed, 0 skipped$`, len(checksOf(t, "ci"))+2)},
		{name: "the named steps run", command: ".ci/run race lint", make: `[ "$2" = NAME=lint ]`, want: `\nFAILED race .*\nok +lint .*\n1 passed, 1 failed, 0 skipped$`},
		{name: "a step does not exist", command: ".ci/run lint lunt", want: `^error: there is no check "lunt" in the tier ci: give one of api `},
		{name: "without Chromium, no suite starts", command: "CHROMIUM=/nowhere .ci/run", want: `=== tools\nerror: the check page needs /nowhere.*\n0 passed, 1 failed, 0 skipped$`},
		{name: "without the race detector, no suite starts", command: "CC=/nowhere .ci/run", want: `=== tools\nerror: the checks race, .* need the race detector.*\n0 passed, 1 failed, 0 skipped$`},
		{name: "a suite fails", command: ".ci/run", make: `[ "$2" != NAME=clients ]`, want: `\nFAILED clients .* 1 failed, 0 skipped$`},
		{name: "a suite fails beside the others", command: ".ci/run", make: `[ "$2" != NAME=packages ]`, want: `\nFAILED packages .*\nok +rules .* 1 failed, 0 skipped$`},
		{name: "a test is skipped", command: ".ci/run", make: skipInPage, want: `\nFAILED page .*expected-skips:\nci page TestA/b\n\d+ passed, 1 failed, 0 skipped$`},
		{name: "a skip is expected", command: ".ci/run", make: skipInPage, expected: "ci page TestA/b", ok: true, want: ` 0 failed, 1 skipped$`},
		{name: "a skip is expected of another suite", command: ".ci/run", make: skipInPage, expected: "ci test TestA/b", want: `\nFAILED page .*no longer skipped.*test TestA/b`},
		{name: "a check is skipped", command: ".ci/run", make: `[ "$2" != NAME=test ] || echo "skipped: the race detector"`, want: `\nFAILED test .*\nci test the race detector\n`},
		{name: "the named nightly checks run", command: ".ci/nightly mesh sim", make: `echo "$@"`, ok: true, want: `\nsuite NAME=sim TIER=nightly\n.*\n2 passed, 0 failed, 0 skipped$`},
		{name: "no exploratory check gates", command: ".ci/nightly", make: `case $* in *explore* | *fuzz*) exit 1; esac`, ok: true, want: `\nok +sim `},
		{name: "the exploratory checks run", command: "TIER=explore .ci/nightly", make: `[ "$3" = TIER=explore ]`, ok: true, want: `\nok +fuzz `},
		{name: "a nightly check skips a test", command: ".ci/nightly mesh", make: skip, want: `\nFAILED mesh .*\nnightly mesh TestA/b\n`},
		{name: "a skip is expected of another tier", command: ".ci/nightly clients", make: skip, expected: "ci clients TestA/b", want: `\nFAILED clients `},
		{name: "a nightly check does not exist", command: ".ci/nightly mesh mush", want: `^error: there is no check "mush"`},
		{name: "a check is of another tier", command: ".ci/nightly lint", want: `^error: there is no check "lint" in the tier nightly`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCheckout(t, ".ci/run", ".ci/nightly", checksFile, ".ci/steps.sh", "hack/tools.sh")
			c.write(".ci/expected-skips", tt.expected+"\n")
			c.write("bin/make", "#!/bin/sh\n"+tt.make+"\n")
			c.write("bin/go", `#!/bin/sh`+"\n"+`[ "$1" != env ] || echo "${CC:-sh}"`+"\n")
			c.write("bin/nice", "#!/bin/sh\nshift 2\nexec \"$@\"\n") // Other tests would starve the real one.
			c.write("hack/as-user.sh", "#!/bin/sh\nexec \"$@\"\n")
			for _, program := range []string{"chromium", "micromamba", "zsh", "busybox", "rsync"} {
				c.write("bin/"+program, "#!/bin/sh\n")
			}
			c.write("bin/apt-get", "#!/bin/sh\nexit 1\n")
			c.expect(tt.command, tt.ok, tt.want)
		})
	}
}

func TestOnlyTheRaceDetectorOmitsSequentialPackages(t *testing.T) {
	c := newCheckout(t, "hack/test.sh", "hack/tools.sh", "go.mod")
	c.write("bin/testcount", "#!/bin/sh\nexec cat\n")
	c.write("bin/go", `#!/bin/sh
case $* in
build*) ln -s "$PWD/bin/testcount" "$3" ;;
"list -m") echo m ;;
list*) printf 'm/%s\n' first config last ;;
test*) echo "$@" ;;
esac
`)
	c.write("config/a.go", "package config\n")
	c.write("test/architecture/a.go", "package architecture\n")
	c.expect("hack/test.sh .", true, ` ./test/architecture m/first m/config m/last$`)
	c.expect("hack/test.sh -tags=slow .", true, ` ./test/architecture \./\.\.\. `)
	c.expect("hack/test.sh -tags=slow -race .", true, ` ./daemon .* ./first ./last `)

	c.write("config/b.go", "package config\n\nfunc init() {\n\tgo load()\n}\n")
	c.expect("hack/test.sh -tags=slow -race .", true, ` ./first ./config ./last `)
}

func TestScriptsInstallOnlyWhatIsMissing(t *testing.T) {
	c := newCheckout(t, "hack/tools.sh")
	c.write("bin/id", "#!/bin/sh\necho ${ID:-0}\n")
	c.write("bin/containerd", "#!/bin/sh\n") // as from Docker's package
	c.write("bin/apt-get", `#!/bin/sh
[ "$2" = update ] && exit
echo "$@" >>calls
case $* in *--no-remove*conflicting) exit 100; esac
echo "Setting up dependency (1.0) ..."
`)
	const provide = "set -o pipefail; source hack/tools.sh; provide containerd "
	c.expect(provide+"; test ! -e calls", true, `^$`)
	c.expect("export ID=1000; "+provide+"absent:its-package", false, `^packages are missing.* --no-remove its-package$`)
	c.expect(provide+"absent:its-package; cat calls", true,
		`^installing its-package with apt-get\n  installed dependency \(1.0\)\n[^\n]* --no-install-recommends its-package$`)
	c.expect(provide+"conflicting", false, `\npackages are missing`)
}

func TestTheClientsNeedARecentNode(t *testing.T) {
	c := newCheckout(t, "hack/clients.sh", "hack/tools.sh")
	c.write("hack/tools.sh", readPage(t, "hack/tools.sh")+"provide() { echo providing; }\n")
	c.write("hack/test.sh", "echo testing\n")
	c.write("bin/npm", "")
	c.write("bin/node", "#!/bin/sh\n[ -n \"$VERSION\" ] && echo $VERSION\n")
	c.expect("VERSION=v18.19.0 hack/clients.sh", false, `^error: these tests need Node.js 26, and the version in PATH is v18.19.0: [^\n]*$`)
	c.expect("hack/clients.sh", false, `the version in PATH is none`)
	c.expect("VERSION=v26.0.0 hack/clients.sh", true, `^providing\ntesting$`)
	c.expect("VERSION=v18.19.0 hack/clients.sh -short", true, `^providing\ntesting$`)
}

func TestEachFailureOfAFuzzTargetCounts(t *testing.T) {
	c := newCheckout(t, "hack/fuzz.sh")
	c.write("a/a_test.go", "func FuzzA\n")
	c.write("bin/go", `#!/bin/bash
[ "$3" != test ] || cp program "${*: -2:1}"
`)
	c.write("program", `#!/bin/sh
case $* in
*-test.list=*) echo FuzzA ;;
*-test.fuzz=*) [ -z "$ERROR" ] || { printf '%s\n' '--- FAIL: FuzzA (10.56s)' "    $ERROR"; exit 1; } ;;
esac
`)
	c.expect("hack/fuzz.sh", true, `\n1 passed, 0 failed$`)
	c.expect("ERROR='context deadline exceeded' hack/fuzz.sh", false, `\nFAIL a FuzzA\n`)
}

func TestHelpNamesEveryTarget(t *testing.T) {
	c := newCheckout(t, "Makefile", checksFile, "hack/suite.sh", "hack/tools.sh")
	help, _ := c.run("make help")
	for _, target := range makeRule.FindAllStringSubmatch(readPage(t, "Makefile"), -1) {
		if name := target[1]; name != "help" && !regexp.MustCompile(`make `+name+`\b`).MatchString(help) {
			t.Errorf("make help lacks %s", name)
		}
	}
	c.expect("make suite", true, `\n  mesh +nightly +Hosts that gossip`)
}

func TestAMistakeStartsNoCheck(t *testing.T) {
	c := newCheckout(t, "Makefile", checksFile, ".ci/nightly", "hack/suite.sh", "hack/tools.sh")
	c.expect("make suite NAME=mush", false, `^error: there is no check "mush": .* mesh `)
	c.expect("make suite NAME=mesh TIER=ci", false, `^error: there is no check "mesh" in the tier ci`)
	c.expect("make suite NAME=mesh TIER=daily", false, `^error: there is no tier "daily"`)
	c.expect("make suite NAME=sim SEDS=1", false, `make suite has no variable SEDS`)
	c.expect("make nightly PART=chaos", false, `make nightly has no variable PART: it has PARTS`)
	c.expect("make nightly NAME=chaos", false, `make nightly has no variable NAME`)
	c.expect("make nightly chaos", false, `make nightly takes no other target`)
}

func TestATierSetsTheVariablesOfACheck(t *testing.T) {
	c := newCheckout(t, "Makefile", "hack/suite.sh", "hack/tools.sh")
	c.write(checksFile, `shared='a|*'
first  ci,explore  The first.
	ci: SEEDS=5 ARGS="-short -run=$shared"
	explore: ARGS=-seed=$FIRST_SEED
	echo "${SEEDS:-1}" "$@"
second  manual  It calls make.
	make suite NAME=first
broken  manual  Its first line fails.
	false | cat
	echo reached
`)
	c.expect("make suite NAME=first SEEDS=3 ARGS=-v", true, `\n3 -v$`)
	c.expect("make suite NAME=first TIER=ci ARGS=-v", true, `\n5 -short -run=a\|\* -v$`)
	c.expect("make suite NAME=first TIER=explore FIRST_SEED=70", true, `\n1 -seed=70$`)
	c.expect("make suite NAME=second TIER=manual ARGS=-v", true, `\n1$`)
	c.expect("make suite NAME=broken", false, `^running [^\n]*\nmake: `)
}

// A nightly check with a syntax error would otherwise fail only after the merge.
func TestTheCommandsOfTheChecksParse(t *testing.T) {
	c := newCheckout(t)
	for _, check := range readChecks(t) {
		c.write(check.name, check.lines)
		c.expect("bash -n ./"+check.name, true, `^$`)
	}
}

func TestOnlyWhatNoSystemReachesIsDead(t *testing.T) {
	c := newCheckout(t, "hack/deadcode.sh")
	c.write("bin/go", `#!/bin/sh
case $1 in
-C) cp findings "$6" ;;
list) printf '%s\n' "$PWD/all.go" "$PWD/$GOOS.go" ;;
esac
`)
	c.write("findings", "#!/bin/sh\ncase $GOOS in $SYSTEMS) echo $FILE:1:6: unreachable func: f; esac\n")
	c.expect("SYSTEMS=linux FILE=all.go hack/deadcode.sh", true, `^there is no dead code$`)
	c.expect("SYSTEMS='*' FILE=all.go hack/deadcode.sh", false, `^all.go:1:6: unreachable func: f\nDelete`)
	c.expect("SYSTEMS=windows FILE=windows.go hack/deadcode.sh", false, `^windows.go:1:6: `)
}

func TestTheVersionFollowsTheLastRelease(t *testing.T) {
	c := newCheckout(t, "hack/version.sh")
	c.write("hack/releases.txt", "# comment\nv1.2.0 0123abcd\nv1.1.0 4567abcd\n")
	c.expect("hack/version.sh", true, `^v1\.2\.0\+source$`)

	const commit = "git add -A; git -c user.name=nobody -c user.email=nobody@localhost commit -q --allow-empty -m change; "
	c.expect("git init -q -b main; "+commit+"hack/version.sh", true, `^v1\.2\.0\+0\.g\w{8}$`) // as in a shallow clone
	c.expect(`echo "v1.3.0 $(git rev-parse HEAD)" >hack/releases.txt; `+commit+commit+"hack/version.sh", true, `^v1\.3\.0\+2\.g\w{8}$`)
	c.expect("git tag v1.4.0; hack/version.sh", true, `^v1\.4\.0$`)
	c.expect("echo >>hack/releases.txt; hack/version.sh", true, `^v1\.3\.0\+2\.g\w{8}\.dirty$`)
}

func TestReleaseNotesAreTheChangelogsSection(t *testing.T) {
	c := newCheckout(t, "hack/release-notes.sh")
	c.write("CHANGELOG.md", "# Changelog\n\n"+
		"## Unreleased\n\n### Upgrade steps\n\nNone.\n\n"+
		"## v1.2.0 (2026-01-02)\n\n### Upgrade steps\n\n#### Security\n\n- **If** [x](#y)\n\n"+
		"### Added\n\n- [a](a.md#b) [c](https://example.org)\n\n"+
		"## v1.1.0 (2026-01-01)\n\n### Added\n\n- old\n")
	c.expect("hack/release-notes.sh v1.2.0", true,
		`^### Upgrade steps\n\n#### Security\n\n- \*\*If\*\* \[x\]\(https://\S+/blob/v1\.2\.0/CHANGELOG\.md#y\)\n\n`+
			`### Added\n\n- \[a\]\(https://\S+/blob/v1\.2\.0/a\.md#b\) \[c\]\(https://example\.org\)\n\nSee `)
	c.expect("hack/release-notes.sh v1.3.0-rc1", true, `^### Upgrade steps\n\nNone\.\n\nSee `)
	c.expect("hack/release-notes.sh v1.1.0", false, `^error: "## v1.1.0" in CHANGELOG.md does not begin with "### Upgrade steps"`)
	c.expect("hack/release-notes.sh v1.3.0", false, `^error: CHANGELOG.md has nothing under "## v1.3.0"`)
}
