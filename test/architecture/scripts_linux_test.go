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
	const skipInPage = `[ "$2" != NAME=page ] || printf '%s\n' '--- SKIP: m/test/page TestA/b' '--- SKIP: TestA/b (0.00s)' '4 passed, 0 failed, 1 skipped'`
	for _, tt := range []struct {
		name, command, make, expected string
		ok                            bool
		want                          string
	}{
		{name: "all steps run, after tools and prepare", command: ".ci/run", ok: true, want: fmt.Sprintf(`\n%d passed, 0 failed, 0 skipped$`, len(stepsOfCI(t))+2)},
		{name: "the named steps run", command: ".ci/run race lint", make: `[ "$1" = lint ]`, want: `\nFAILED race .*\nok +lint .*\n1 passed, 1 failed, 0 skipped$`},
		{name: "a step does not exist", command: ".ci/run lint lunt", want: `^error: there is no step "lunt": give some of apidiff `},
		{name: "without Chromium, no suite starts", command: "CHROMIUM=/nowhere .ci/run", want: `=== tools\nerror: the step page needs /nowhere.*\n0 passed, 1 failed, 0 skipped$`},
		{name: "without the race detector, no suite starts", command: "CC=/nowhere .ci/run", want: `=== tools\nerror: the steps race, .* need the race detector.*\n0 passed, 1 failed, 0 skipped$`},
		{name: "a suite fails", command: ".ci/run", make: `[ "$1" != clients ]`, want: `\nFAILED clients .* 1 failed, 0 skipped$`},
		{name: "a suite fails beside the others", command: ".ci/run", make: `[ "$2" != NAME=packages ]`, want: `\nFAILED packages .*\nok +rules .* 1 failed, 0 skipped$`},
		{name: "a test is skipped", command: ".ci/run", make: skipInPage, want: `\nFAILED page .*expected-skips:\npage TestA/b\n\d+ passed, 1 failed, 0 skipped$`},
		{name: "a skip is expected", command: ".ci/run", make: skipInPage, expected: "page TestA/b", ok: true, want: ` 0 failed, 1 skipped$`},
		{name: "a skip is expected of another suite", command: ".ci/run", make: skipInPage, expected: "test TestA/b", want: `\nFAILED page .*no longer skipped.*test TestA/b`},
		{name: "a check is skipped", command: ".ci/run", make: `[ "$1" != test ] || echo "skipped: the race detector"`, want: `\nFAILED test .*\ntest the race detector\n`},
		{name: "the named parts run", command: "FIRST_SEED=70 .ci/nightly mesh explore-sim", make: `echo "$@"`, ok: true, want: `\nsuite NAME=mesh\n=== mesh: ok after \d+ s\n.*-seed=70\n.*\n2 passed, 0 failed, 0 skipped$`},
		{name: "no part that gates has new seeds", command: "FIRST_SEED=7777 .ci/nightly", make: `case $* in *7777* | fuzz) exit 1; esac`, ok: true, want: `\nok +sim `},
		{name: "a part skips a test", command: ".ci/nightly mesh", make: `echo "    --- SKIP: TestA/b (0.00s)"`, want: `\nFAILED mesh .*\nmesh TestA/b\n`},
		{name: "a part runs what its step skips", command: ".ci/nightly stacked", expected: "stacked TestA", ok: true, want: `\nok +stacked .*\n1 passed, 0 failed, 0 skipped$`},
		{name: "a part does not exist", command: ".ci/nightly mesh mush", want: `^error: there is no part "mush"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCheckout(t, ".ci/run", ".ci/nightly", ".ci/nightly-parts", ".ci/steps.sh", "hack/tools.sh")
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
	c := newCheckout(t, "Makefile", suites, "hack/tools.sh")
	help, _ := c.run("make help")
	for _, target := range makeRule.FindAllStringSubmatch(readPage(t, "Makefile"), -1) {
		if name := target[1]; name != "help" && !regexp.MustCompile(`make `+name+`\b`).MatchString(help) {
			t.Errorf("make help lacks %s", name)
		}
	}
	c.expect("make suite", true, `\n  mesh +Hosts that gossip`)
	c.expect("make suite NAME=mush", false, `^error: there is no suite "mush".*\n  mesh `)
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
	c.write("CHANGELOG.md", "# Changelog\n\n## Unreleased\n\n- next\n\n## v1.2.0 (2026-01-02)\n\n### Added\n\n- [a](a.md#b) [c](https://example.org)\n\n## v1.1.0 (2026-01-01)\n\n- old\n")
	c.expect("hack/release-notes.sh v1.2.0", true, `^### Added\n\n- \[a\]\(https://\S+/blob/v1\.2\.0/a\.md#b\) \[c\]\(https://example\.org\)\n\nSee `)
	c.expect("hack/release-notes.sh v1.3.0-rc1", true, `^- next\n\nSee `)
	c.expect("hack/release-notes.sh v1.3.0", false, `^error: CHANGELOG.md has nothing under "## v1.3.0"`)
}
