package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestThePageGetsNewFiguresAndKeepsItsText(t *testing.T) {
	file := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(file, []byte("above\n"+pageBegin+"old figures\n"+pageEnd+"below\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := result{
		Started: time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), Machine: "2 × CPU", Rounds: 3, Seconds: 1.5,
		Versions: map[string]string{haproxy: "HAProxy version 2.6.12 2026/10/17 - https://haproxy.org/", nginx: "nginx version: nginx/1.22.1"},
		Tables: []*table{{Figures: []string{"µs"}, Rounds: map[string][][]float64{
			relay: {{30}, {60}, {45}}, haproxy: {{30}, {30}, {30}}, earlier: {{1}, {1}, {1}},
		}}, {Figures: []string{"µs", "KiB"}, Rounds: map[string][][]float64{"plain": {{1, 2}}, "recorded": {{3, 4}}}}},
	}
	err := r.writePage(file, []part{{name: "get", title: "an object", published: []string{"µs"}, limits: []limit{
		{"µs", relay, over, haproxy, 1.35, 1.8},
		{"µs", relay, alone, "", 45, unlimited},
		{"µs", relay, minus, haproxy, unlimited, unlimited},
		{"µs", relay, over, kubectl, 1, 1},
		{"µs", relay, over, earlier, 1, 1},
	}}, {name: "shells", title: "many", variants: true, proxies: []string{"plain", "recorded"}, published: []string{"µs", "KiB"}}})
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want := "above\n" + pageBegin + "\n" +
		"| part | figure | kuberelay | HAProxy | nginx | kubectl proxy |\n|---|---|--:|--:|--:|--:|\n" +
		"| `get`: an object | µs | 45 | 30 |  |  |\n\n" +
		"| `shells`: many | µs | KiB |\n|---|--:|--:|\n| plain | 1 | 2 |\n| recorded | 3 | 4 |\n\n" +
		"| part | comparison | median (range) | goal | limit |\n|---|---|--:|--:|--:|\n" +
		"| `get` | µs, kuberelay / haproxy | 1.50 (1.00–2.00) | 1.35, **not met** | 1.8 |\n" +
		"| `get` | µs, kuberelay | 45 (30–60) | 45 |  |\n\n" +
		"Measured on 2026-01-02 in 3 rounds of 1.5 s: 2 × CPU; haproxy 2.6.12; nginx 1.22.1.\n\n" +
		pageEnd + "below\n"
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Error(diff)
	}
}

func TestTheManualHasAPlaceForTheFigures(t *testing.T) {
	if _, _, err := readPage("../../docs/performance.md"); err != nil {
		t.Error(err)
	}
}
