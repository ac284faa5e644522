//go:build slow

package main

import (
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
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
		Started: time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC), Machine: "2 × CPU", Seconds: 1.5,
		Versions: map[string]string{relay: "kuberelay v1.2.3", haproxy: "HAProxy version 2.6.12 2026/10/17 - https://haproxy.org/", nginx: "nginx version: nginx/1.22.1"},
		Tables: []*table{{Figures: []string{"µs"}, Rounds: map[string][][]float64{
			relay: {{30}, {60}, {45}}, haproxy: {{30}, {30}, {30}}, bare: {{7}}, earlier: {{1}, {1}, {1}},
		}}, {Figures: []string{"µs", "KiB"}, Rounds: map[string][][]float64{"plain": {{1, 2}}, "recorded": {{3, 4}}, earlier: {{5, 6}}}},
			{Figures: []string{commandTime}, Rounds: map[string][][]float64{throughProxy: {{100}}, plainKubectl: {{400}}}},
			{Figures: []string{"µs"}, Rounds: map[string][][]float64{relay: {{30}, {60}, {45}}, haproxy: {{30}, {30}, {30}}}}},
	}
	err := r.writePage(file, []part{
		{name: "get", title: "an object", drawn: "a <GET>", proxies: []string{relay, haproxy, bare, earlier}, figures: []string{"µs"}, published: []string{"µs"},
			limits: []limit{{"µs", relay, over, haproxy, 1, 2}}},
		{name: "shells", title: "many", variants: true, proxies: []string{"plain", "recorded", earlier}, published: []string{"µs", "KiB"}},
		{name: "far", title: "away", commands: true, proxies: []string{throughProxy, plainKubectl}},
		{name: "unpublished", proxies: []string{relay, haproxy}, figures: []string{"µs"}, limits: []limit{{"µs", relay, over, haproxy, 1, 2}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want := "above\n" + pageBegin + "\n" +
		"![" + pictureTitle + "](page.svg)\n\n" +
		"| `kubectl get pods`, ms | kubectl alone | with kuberelay | ratio (range) |\n|---|--:|--:|--:|\n" +
		"| `far`: away | 400 | 100 | 0.25 (0.25–0.25) |\n\n" +
		"| part | figure | kuberelay | HAProxy | ratio (range) | others |\n|---|---|--:|--:|--:|---|\n" +
		"| `get`: an object | µs | 45 | 30 | 1.50 (1.00–2.00) | floor 7 |\n\n" +
		"| `shells`: many | µs | KiB |\n|---|--:|--:|\n| plain | 1 | 2 |\n| recorded | 3 | 4 |\n\n" +
		"The figures above come from rounds of 1.5 s with kuberelay v1.2.3; 2 × CPU; haproxy 2.6.12; nginx 1.22.1. Some ratios of `get` are less precise than ±6%.\n\n" +
		pageEnd + "below\n"
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Error(diff)
	}

	drawn, err := os.ReadFile(filepath.Join(filepath.Dir(file), "page.svg"))
	if err != nil {
		t.Fatal(err)
	}
	var picture struct {
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal(drawn, &picture); err != nil || !slices.Contains(picture.Texts, "a <GET>") || !slices.Contains(picture.Texts, "1.50") {
		t.Errorf("the picture has the texts %q, want the part and its ratio; error %v", picture.Texts, err)
	}
}

func TestTheREADMERepeatsTheFiguresOfTheManual(t *testing.T) {
	const file = "../../docs/performance.md"
	if _, _, err := readPage(file); err != nil {
		t.Error(err)
	}
	page, pageErr := os.ReadFile(file)
	readme, readmeErr := os.ReadFile("../../README.md")
	if err := errors.Join(pageErr, readmeErr); err != nil {
		t.Fatal(err)
	}
	// figure returns the median in a column of a part's first row. Adding nextRow selects the second.
	const nextRow = 7
	figure := func(part string, column int) string {
		_, row, found := strings.Cut(string(page), "| `"+part+"`:")
		if !found {
			t.Fatalf("the manual has no row for %s", part)
		}
		return strings.Fields(strings.Split(row, "|")[column])[0]
	}
	ratios := func(part, client string) string {
		own, other := figure(part, 4), figure(part+"-"+client, 4)
		return min(own, other) + " to " + max(own, other) + " times"
	}
	milliseconds := func(part string, column int) string {
		ms, _ := strconv.ParseFloat(figure(part, column), 64)
		return fmt.Sprintf("%.0f ms", ms)
	}
	ofKubectlProxy := func(part string, row int) string {
		_, cells, _ := strings.Cut(string(page), "| `"+part+"`:")
		_, others, _ := strings.Cut(strings.Split(cells, "|")[row+5], "kubectl proxy")
		own, _ := strconv.ParseFloat(figure(part, row+2), 64)
		other, _ := strconv.ParseFloat(strings.TrimSpace(others), 64)
		return fmt.Sprintf("| %.2f times |", own/other)
	}
	for _, want := range []string{
		ofKubectlProxy("get", 0), ofKubectlProxy("latency", nextRow), ofKubectlProxy("write", 0),
		milliseconds("proxy-distant", 2) + " instead of " + milliseconds("proxy-distant", 1),
		milliseconds("proxy-plugin", 2) + " instead of " + milliseconds("proxy-plugin", 1),
		ratios("get", wrk), ratios("serve", wrk), ratios("http2-get", h2load),
		figure("steady", 4) + " times", figure("write", 4) + " times", figure("latency", nextRow+4) + " times",
		figure("idle", 2) + " KiB", figure("idle-http2", 2) + " KiB over HTTP/2",
	} {
		if !strings.Contains(string(readme), want) {
			t.Errorf("the README does not say %q", want)
		}
	}
}
