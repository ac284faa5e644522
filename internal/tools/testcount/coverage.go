package main

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// floor is how much of a package's statements its own tests have to cover, in
// percent: whoever changes a package should see its faults without running others'.
const floor = 90

// exempt are in the import paths of packages that no user runs, and of those that are
// mostly generated.
var exempt = []string{"/cmd/", "/internal/tools/", "/internal/testing/", "/test/", "/hack/", "/gossip/wire"}

// coveredByRoot matches the packages with code that only root can test. make suite NAME=root
// holds them to the floor.
var coveredByRoot = regexp.MustCompile(`/(config|daemonuser|fileperm|kubecred|listen|login|peercred|setup)$`)

// coverageLine does not match the line of a run with -coverpkg, which ends in "in PACKAGES". hack/test.sh adds
// those up.
var coverageLine = regexp.MustCompile(`(?m)coverage: ([0-9.]+)% of statements$`)

// coverage reads what go test -cover says in a package's output. It reports false
// where there is no such line, or nothing to cover.
func coverage(output string) (percent float64, ok bool) {
	found := coverageLine.FindStringSubmatch(output)
	if found == nil {
		return 0, false
	}
	percent, err := strconv.ParseFloat(found[1], 64)
	return percent, err == nil
}

// covered adds a package's coverage to its line, and counts one that is too low as a
// failure.
func (c *counter) covered(pkg string) string {
	output := c.output[key{pkg, ""}]
	if output == nil {
		return ""
	}
	percent, ok := coverage(output.String())
	if !ok {
		return ""
	}
	text := fmt.Sprintf("  %.1f%%", percent)
	for _, part := range exempt {
		if strings.Contains(pkg, part) {
			return text
		}
	}
	if percent < floor && (os.Geteuid() == 0 || !coveredByRoot.MatchString(pkg)) {
		c.failed++
		text += fmt.Sprintf("\nFAIL %s: its own tests cover %.1f%% of its statements, want %d%%", pkg, percent, floor)
	}
	return text
}
