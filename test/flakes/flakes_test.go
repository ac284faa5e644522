package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachTestGetsAnEqualShareOfTheTime(t *testing.T) {
	for _, jobs := range []int{1, 2, 8} {
		synctest.Test(t, func(t *testing.T) {
			const budget = time.Hour
			takes := map[*test]time.Duration{{}: time.Millisecond, {}: 70 * time.Millisecond, {}: 15 * time.Second}
			skipped := &test{}
			tests := []*test{skipped}
			for each := range takes {
				tests = append(tests, each)
			}
			start := time.Now()
			repeat(tests, budget, jobs, func(each *test, count int) result {
				if each == skipped {
					return result{}
				}
				took := takes[each] * time.Duration(count)
				time.Sleep(took)
				return result{runs: count, reported: took}
			})
			if over := time.Since(start) - budget; over < 0 || over > 15*time.Second {
				t.Errorf("%d jobs: %v over the budget, want at most one run", jobs, over)
			}
			share := budget * time.Duration(jobs) / 3
			for each, perRun := range takes {
				if got := perRun * time.Duration(each.runs); (got - share).Abs() > share/20 {
					t.Errorf("%d jobs: a test of %v got %v, want %v", jobs, perRun, got, share)
				}
			}
			if !skipped.skipped {
				t.Errorf("%d jobs: the skip is not recorded", jobs)
			}
		})
	}
}

func TestRunsAndFailuresAreCounted(t *testing.T) {
	const (
		begin = "=== RUN   TestA\n"
		pass  = begin + "--- PASS: TestA (0.01s)\n"
	)
	for name, c := range map[string]struct {
		out            string
		runs, failures int
		shows          string
	}{
		"all pass":                 {pass + pass, 2, 0, ""},
		"a skip is no run":         {begin + "--- SKIP: TestA (0.00s)\n", 0, 0, ""},
		"a subtest is skipped":     {pass + "    --- SKIP: TestA/b (0.00s)\n", 1, 0, ""},
		"a later pass hides none":  {begin + "wrong\n--- FAIL: TestA (0.00s)\n    --- FAIL: TestA/b (0.00s)\n" + pass, 2, 1, "wrong"},
		"a crash has no verdict":   {pass + begin + "panic: oh\n", 2, 1, "panic"},
		"TestMain finds a leak":    {pass + "PASS\ngoleak\n", 1, 1, "goleak"},
		"the process cannot start": {"no such file\n", 1, 1, "no such file"},
	} {
		got := readResult("TestA", c.out, c.failures > 0)
		if got.runs != c.runs || got.failures != c.failures || !strings.Contains(got.failure, c.shows) {
			t.Errorf("%s: got %+v, want %d runs, %d failures and %q", name, got, c.runs, c.failures, c.shows)
		}
	}
}

func TestTheSuitePassesOnlyIfEveryTestRanAndPassed(t *testing.T) {
	for want, c := range map[string]struct {
		second test
		passes bool
	}{
		"2 tests (1 skipped, 0 not run), 5 runs, 0 failures\n": {test{skipped: true}, true},
		"2 tests (0 skipped, 1 not run), 5 runs, 0 failures\n": {test{}, false},
		"2 tests (0 skipped, 0 not run), 8 runs, 2 failures\n": {test{runs: 3, failures: 2}, false},
	} {
		var out strings.Builder
		err := summarize([]*test{{runs: 5}, &c.second}, &out)
		if (err == nil) != c.passes || !strings.HasSuffix(out.String(), want) {
			t.Errorf("got %q and %v, want %q", &out, err, want)
		}
	}
}

func TestWrongArgumentsAreExplained(t *testing.T) {
	for arg, want := range map[string]string{"-time=0": "must be positive", "-jobs=0": "must be positive", "nowhere": "nowhere"} {
		err := run(t.Context(), []string{"-logs=" + t.TempDir(), arg}, new(strings.Builder))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", arg, err, want)
		}
	}
}
