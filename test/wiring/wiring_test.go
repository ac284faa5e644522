//go:build mutants

package wiring

import (
	"bytes"
	"cmp"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/overlay"
)

var keep = flag.String("keep", "", "the directory that keeps the test binaries, in which "+overlay.FaultEnv+" names the rule to break")

// rule is a line of wiring, and the test that fails without it.
type rule struct {
	name string
	test string // like daemon.TestName
	file string
	edit edit
}

// edit breaks a rule. See [overlay.Overlay.Plant].
type edit struct{ old, new string }

// without removes a statement.
func without(statement string) edit {
	return edit{statement, "if !planted(@) { " + statement + " }"}
}

// skipped replaces a call that returns an error with nil.
func skipped(call string) edit {
	return edit{call, "plantedOr(@, func() error { return nil }, func() error { return " + call + " })()"}
}

// with gives an expression a wrong value. If the file has the expression more than once, put it between {{ and }},
// inside a text that is unique.
func with(expression, wrong string) edit {
	var before, after string
	if start, rest, found := strings.Cut(expression, "{{"); found {
		before = start
		expression, after, _ = strings.Cut(rest, "}}")
	}
	return edit{before + expression + after, before + "plantedOr(@, " + wrong + ", " + expression + ")" + after}
}

func TestEachRuleHasATest(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	binaries := build(t, root)
	for _, r := range rules {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			pkg, test, _ := strings.Cut(r.test, ".")
			run := func(broken string) []byte {
				c := exec.CommandContext(t.Context(), binaries[pkg], "-test.v", "-test.timeout=5m", "-test.run=^"+test+"$")
				c.Dir = filepath.Join(root, pkg)
				c.Env = append(os.Environ(), overlay.FaultEnv+"="+broken)
				output, _ := c.CombinedOutput() // the output says whether the test has failed
				return output
			}
			if output := run(""); !bytes.Contains(output, []byte("--- PASS: "+test+" ")) {
				t.Fatalf("%s does not pass with the rule:\n%.3000s", r.test, output)
			}
			if output := run(r.name); !bytes.Contains(output, []byte("--- FAIL: "+test+" ")) {
				t.Errorf("%s does not fail without the rule:\n%.3000s", r.test, output)
			}
		})
	}
}

// build compiles the tests with a switch for each rule, and returns the binaries by package.
func build(t *testing.T, root string) map[string]string {
	changes := overlay.New(root)
	for _, r := range rules {
		if err := changes.Plant(r.name, r.file, r.edit.old, r.edit.new); err != nil {
			t.Errorf("%s: %v", r.name, err)
		}
	}
	if t.Failed() {
		t.Fatal("point these rules at the code as it is now: see test/wiring/rules_test.go")
	}
	dir := cmp.Or(*keep, t.TempDir())
	path, err := changes.Write(dir)
	if err != nil {
		t.Fatal(err)
	}
	binaries := map[string]string{}
	for _, r := range rules {
		pkg, _, _ := strings.Cut(r.test, ".")
		if binaries[pkg] != "" {
			continue
		}
		binaries[pkg] = filepath.Join(dir, filepath.Base(pkg)+".test")
		c := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-tags=slow", "-overlay="+path, "-o="+binaries[pkg], "./"+pkg)
		c.Dir = root
		if output, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%s does not compile with the switches: %v\n%s", pkg, err, output)
		}
	}
	return binaries
}
