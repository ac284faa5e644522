//go:build slow

package main

import (
	"context"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// noisy runs a part in which a round takes 2 s, and the ratio is 1.2 with some noise.
func noisy(t *testing.T, random *rand.Rand, noise float64, patience time.Duration) []float64 {
	t.Helper()
	ratio := limit{"µs", direct, over, plainKubectl, unlimited, 2}
	p := part{
		proxies: []string{direct, plainKubectl}, figures: []string{"µs"}, limits: []limit{ratio},
		measure: func(ctx context.Context, _ environment, p *proxy) ([]float64, error) {
			if pause(ctx, time.Second); p.command != nil {
				return []float64{100}, nil
			}
			return []float64{120 * math.Exp(noise*random.NormFloat64())}, nil
		},
	}
	measured, err := p.run(t.Context(), environment{rounds: 5, patience: patience, origin: &origins{addrs: []string{"origin"}}})
	if err != nil {
		t.Fatal(err)
	}
	return ratio.values(measured)
}

func TestAPartGoesOnUntilItsRatiosRepeat(t *testing.T) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	defer func(stderr *os.File) { os.Stderr = stderr }(os.Stderr)
	os.Stderr = null // for the progress of thousands of rounds
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 2))
		if n := len(noisy(t, random, 0.01, time.Minute)); n != 5 {
			t.Errorf("%d rounds without much noise, want those of -rounds", n)
		}
		if n := len(noisy(t, random, 2, 20*time.Second)); n != 15 {
			t.Errorf("%d rounds with much noise, want ten more for -patience", n)
		}
		apart := func(patience time.Duration) (pairs int) {
			for range 200 {
				a, b := spreadOf(noisy(t, random, 0.12, patience)).median, spreadOf(noisy(t, random, 0.12, patience)).median
				if max(a, b) > 1.1*min(a, b) {
					pairs++
				}
			}
			return pairs
		}
		if fixed, patient := apart(0), apart(time.Minute); fixed < 40 || patient > 20 {
			t.Errorf("of 200 pairs of runs, %d are over 10%% apart with five rounds and %d with more; want 40 or more, and 20 at most", fixed, patient)
		}
	})
}

func TestPublishingLowersALimitAndNeverRaisesOne(t *testing.T) {
	l := limit{"µs", relay, over, haproxy, 1, recorded}
	r := result{Tables: []*table{{Figures: []string{"µs"}, Rounds: map[string][][]float64{relay: {{11}, {12}, {19}}, haproxy: {{10}, {10}, {10}}}}}}
	line := limitsHead + "get: " + l.String() + " <= "
	for before, want := range map[string]string{
		limitsHead:                "1.37",
		line + "1.5 # a reason\n": "1.37",
		line + "1.369\n":          "1.369",
		line + "1.1 # a reason\n": "1.1 # a reason",
	} {
		if got := r.limits([]part{{name: "get", limits: []limit{l}}}, before); got != line+want+"\n" {
			t.Errorf("a median of 1.2 changes\n%sto\n%swant %s", before, got, want)
		}
	}
}

func TestEveryRecordedLimitIsInTheFile(t *testing.T) {
	lines := 1
	for _, p := range (config{}).parts() {
		for _, l := range p.limits {
			if l.most != recorded {
				continue
			}
			if lines++; l.in(p.name, limitsText).most <= 0 {
				t.Errorf("%s lacks the line \"%s: %v <= …\"", limitsFile, p.name, l)
			}
		}
	}
	if n := strings.Count(limitsText, "\n"); n != lines {
		t.Errorf("%s has %d lines, want %d", limitsFile, n, lines)
	}
}

func TestRunsOfOneBuildAddUp(t *testing.T) {
	file := filepath.Join(t.TempDir(), "run.json")
	run := func(version, name string, value float64) (*result, error) {
		r := &result{Versions: map[string]string{relay: version}}
		if err := r.resume(file); err != nil {
			return nil, err
		}
		r.put(&table{Part: name, Rounds: map[string][][]float64{relay: {{value}}}})
		return r, r.write(file)
	}
	parts := []part{{name: "get", proxies: []string{relay}}, {name: "list", proxies: []string{relay}}}
	r, err := run("v1", "list", 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.arrange(parts); err == nil || !strings.HasSuffix(err.Error(), "-only=get") {
		t.Errorf("with a part missing: %v", err)
	}
	if _, err := run("v2", "get", 2); err == nil || !strings.Contains(err.Error(), "another build") {
		t.Errorf("with another build: %v", err)
	}
	for _, value := range []float64{3, 4} {
		if r, err = run("v1", "get", value); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.arrange(parts); err != nil {
		t.Fatal(err)
	}
	if got := slices.Concat(r.Tables[0].Rounds[relay][0], r.Tables[1].Rounds[relay][0]); !slices.Equal(got, []float64{4, 1}) {
		t.Errorf("the values are %v, want the latest of each part", got)
	}
}

func TestTheBenchSaysHowAProgramWasBuilt(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for program, want := range map[string]string{self: "built without the compiler's profile", "sh": "of an unknown build"} {
		if got := optimization(program); got != want {
			t.Errorf("%s is %q, want %q", program, got, want)
		}
	}
}
