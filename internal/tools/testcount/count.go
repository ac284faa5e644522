package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// slow is how long a test must run to get a line of its own, so that a package
// whose tests take minutes shows progress.
const slow = 5 * time.Second

// event is one line of go test -json, see go doc test2json and go help
// buildjson.
type event struct {
	Action      string
	Package     string
	Test        string
	ImportPath  string // of build-output and build-fail
	FailedBuild string
	Output      string
	Elapsed     float64 // seconds
}

// key is a test, or a package where the name is empty.
type key struct{ pkg, test string }

// counter counts tests. A test that has subtests is not counted itself, unless
// it failed and none of them did.
type counter struct {
	out                     io.Writer
	lastLine                string // the last output of a test, and its package
	passed, failed, skipped int

	output map[key]*strings.Builder // of tests that have not passed
	builds map[string]*strings.Builder
	parent map[key]bool // has subtests
	broken map[key]bool // has failed, or a subtest has
	tests  map[string]int

	// afterPass is, by package, what followed the result of the last test that passed. go test -json
	// attributes to that test the last words of a process that ends without a panic.
	afterPass map[string]string
}

func newCounter(out io.Writer) *counter {
	return &counter{
		out:    out,
		output: map[key]*strings.Builder{},
		builds: map[string]*strings.Builder{},
		parent: map[key]bool{},
		broken: map[key]bool{},
		tests:  map[string]int{},

		afterPass: map[string]string{},
	}
}

// read counts the events of r. Other lines are printed unchanged. At each tick
// it reports progress.
func (c *counter) read(r io.Reader, tick <-chan time.Time) error {
	lines := make(chan string)
	failed := make(chan error, 1)
	go func() {
		defer close(lines)
		for in := bufio.NewReader(r); ; {
			line, err := in.ReadString('\n')
			if line != "" {
				lines <- line
			}
			if err != nil {
				failed <- err
				return
			}
		}
	}()
	began := time.Now()
	for {
		select {
		case line, ok := <-lines:
			if !ok {
				if err := <-failed; err != io.EOF {
					return err
				}
				return nil
			}
			c.line(line)
		case now := <-tick:
			fmt.Fprintf(c.out, "     … after %v: %s\n", now.Sub(began).Round(time.Second), cmp.Or(c.lastLine, "compiling"))
		}
	}
}

func (c *counter) line(line string) {
	var e event
	if json.Unmarshal([]byte(line), &e) != nil || e.Action == "" {
		fmt.Fprint(c.out, line)
		return
	}
	c.event(e)
}

func (c *counter) event(e event) {
	k := key{e.Package, e.Test}
	switch e.Action {
	case "build-output":
		write(c.builds, e.ImportPath, e.Output)
	case "output":
		write(c.output, k, e.Output)
		if text := strings.TrimSpace(e.Output); text != "" {
			c.lastLine = fmt.Sprintf("%s: %.120s", e.Package, text)
		}
	case "pass", "fail", "skip":
		if e.Test != "" {
			c.testEnded(k, e)
		} else {
			c.packageEnded(k, e)
		}
	}
}

func write[K comparable](to map[K]*strings.Builder, k K, s string) {
	if to[k] == nil {
		to[k] = &strings.Builder{}
	}
	to[k].WriteString(s)
}

func (c *counter) testEnded(k key, e event) {
	above := key{k.pkg, path.Dir(k.test)}
	if above.test != "." {
		c.parent[above] = true
	}
	switch {
	case e.Action == "fail":
		if !c.broken[k] { // Otherwise the subtest that failed is counted.
			c.failed++
			c.tests[k.pkg]++
		}
		fmt.Fprintf(c.out, "--- FAIL: %s %s (%.2fs)\n%s", k.pkg, k.test, e.Elapsed, c.take(k))
		for a := k; a.test != "."; a.test = path.Dir(a.test) {
			c.broken[a] = true
		}
		c.broken[key{k.pkg, ""}] = true
	case e.Action == "skip":
		c.skipped++
		c.tests[k.pkg]++
		fmt.Fprintf(c.out, "--- SKIP: %s %s\n%s", k.pkg, k.test, c.take(k))
	case !c.parent[k]:
		c.passed++
		c.tests[k.pkg]++
	}
	if took := seconds(e.Elapsed); e.Action == "pass" && above.test == "." && took >= slow {
		fmt.Fprintf(c.out, "     %s %s (%s)\n", k.pkg, k.test, took.Round(100*time.Millisecond))
	}
	_, result, _ := strings.Cut(c.take(k), "--- PASS: ")
	_, c.afterPass[k.pkg], _ = strings.Cut(result, "\n")
}

func (c *counter) packageEnded(k key, e event) {
	defer c.forget(k.pkg)
	took := seconds(e.Elapsed).Round(10 * time.Millisecond)
	switch e.Action {
	case "pass":
		if c.bypassedTests(k) {
			c.failed++
			fmt.Fprintf(c.out, "FAIL %s: it has neither run nor skipped a test; let its TestMain call m.Run\n", k.pkg)
			return
		}
		fmt.Fprintf(c.out, "ok   %s  %d tests  %s%s\n", k.pkg, c.tests[k.pkg], took, c.covered(k.pkg))
	case "fail":
		fmt.Fprintf(c.out, "FAIL %s  %s\n", k.pkg, took)
		if c.broken[k] {
			return
		}
		// It did not build, or its process failed outside of a test.
		c.failed++
		if b := c.builds[e.FailedBuild]; b != nil {
			fmt.Fprint(c.out, b)
		}
		fmt.Fprint(c.out, c.afterPass[k.pkg])
		for _, of := range slices.SortedFunc(maps.Keys(c.output), func(a, b key) int { return strings.Compare(a.test, b.test) }) {
			if of.pkg == k.pkg {
				fmt.Fprint(c.out, c.output[of])
			}
		}
	}
}

// bypassedTests reports whether a package's test program has passed without trying any test. That is not the case for a
// package that has no test files, or whose tests are all left out by -run or -skip.
func (c *counter) bypassedTests(pkg key) bool {
	output := c.output[pkg]
	if c.tests[pkg.pkg] > 0 || output == nil {
		return false
	}
	return strings.Contains(output.String(), "ok  \t") && !strings.Contains(output.String(), "no tests to run")
}

// forget drops the data of a package.
func (c *counter) forget(pkg string) {
	maps.DeleteFunc(c.output, func(k key, _ *strings.Builder) bool { return k.pkg == pkg })
}

// take returns a test's output and drops it.
func (c *counter) take(k key) string {
	text := c.output[k]
	delete(c.output, k)
	if text == nil {
		return ""
	}
	return text.String()
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// summary prints the counts and reports whether all is well.
func (c *counter) summary() bool {
	fmt.Fprintf(c.out, "%d passed, %d failed, %d skipped\n", c.passed, c.failed, c.skipped)
	return c.failed == 0 && c.passed > 0
}
