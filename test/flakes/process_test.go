//go:build slow && !race

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const flakyTests = `//go:build chosen

package flaky

import "testing"

var runs int

func TestEveryThird(t *testing.T) {
	runs++
	if runs%3 == 0 {
		t.Error("bad luck")
	}
}

func TestOther(*testing.T)           { panic("not selected") }
func BenchmarkEveryThird(*testing.B) {}
`

func TestASelectedTestIsRepeatedAndItsFailureKept(t *testing.T) {
	module := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module flaky\n", "flaky_test.go": flakyTests} {
		if err := os.WriteFile(filepath.Join(module, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	o := options{tags: "chosen", pattern: "Third", logs: t.TempDir(), folders: []string{module + "/..."}}
	tests, err := o.compile(t.Context(), t.TempDir())
	if err != nil || len(tests) != 1 {
		t.Fatalf("got %d tests and %v, want one", len(tests), err)
	}
	for count, want := range map[int]int{2: 0, 7: 2} {
		if got := o.runBatch(t.Context(), tests[0], count); got.runs != count || got.failures != want {
			t.Errorf("got %+v, want %d runs and %d failures", got, count, want)
		}
	}
	logs, _ := filepath.Glob(filepath.Join(o.logs, "flaky-TestEveryThird-*.log"))
	if len(logs) != 1 {
		t.Fatalf("the logs are %q, want that of the failed batch", logs)
	}
	if out, err := os.ReadFile(logs[0]); strings.Count(string(out), "bad luck") != 2 {
		t.Errorf("the log has %q and %v, want both failures", out, err)
	}
}
