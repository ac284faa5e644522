package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The headings of docs/performance.md between which -page writes.
const (
	pageBegin = "## Figures\n"
	pageEnd   = "## Method\n"
)

// readPage returns what a page has around its figures.
func readPage(file string) (head, tail string, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", "", err
	}
	head, rest, _ := strings.Cut(string(text), pageBegin)
	_, tail, found := strings.Cut(rest, pageEnd)
	if !found {
		return "", "", fmt.Errorf("%s has no place for the figures: add the headings %q and %q", file, pageBegin, pageEnd)
	}
	return head + pageBegin, pageEnd + tail, nil
}

// writePage replaces the figures of a page, and the picture beside it. parts are those of
// r.Tables, in the same order.
func (r *result) writePage(file string, parts []part) error {
	head, tail, err := readPage(file)
	if err != nil {
		return err
	}
	picture := strings.TrimSuffix(file, filepath.Ext(file)) + ".svg"
	text := fmt.Sprintf("%s\n![%s](%s)\n\n%s\n%s\n%s", head, pictureTitle, filepath.Base(picture), r.figures(parts), r.setting(), tail)
	return errors.Join(os.WriteFile(file, []byte(text), 0o644), os.WriteFile(picture, []byte(r.picture(parts)), 0o644))
}

// The candidates that stand in the page's columns for kuberelay and HAProxy.
var (
	ours   = []string{relay, served, multiplexed, passthrough}
	theirs = []string{haproxy, haproxyServe, haproxyTCP}
)

// firstOf returns the first of some candidates that was measured, or "".
func (t *table) firstOf(names ...string) string {
	for _, name := range names {
		if len(t.Rounds[name]) > 0 {
			return name
		}
	}
	return ""
}

// beside returns the ratio of kuberelay's figure to HAProxy's in each round.
func (t *table) beside(figure string) []float64 {
	return limit{figure: figure, proxy: t.firstOf(ours...), relation: over, other: t.firstOf(theirs...)}.values(t)
}

func row(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

// cell formats the values of all rounds. It is empty if nothing was measured.
func cell(values []float64, format func(spread) string) string {
	if len(values) == 0 {
		return ""
	}
	return format(spreadOf(values))
}

// figures returns the Markdown tables of the medians.
func (r *result) figures(parts []part) string {
	rows := []string{
		row("part", "figure", "kuberelay", "HAProxy", "nginx", "kubectl proxy", "kuberelay / HAProxy (range)"),
		"|---|---|--:|--:|--:|--:|--:|\n",
	}
	var variants []string
	for i, p := range parts {
		title := "`" + p.name + "`: " + p.title
		if p.variants {
			variants = append(variants, "\n"+r.Tables[i].byProxy(title, p))
			continue
		}
		for _, figure := range p.published {
			cells := []string{title, figure}
			t := r.Tables[i]
			for _, name := range []string{t.firstOf(ours...), t.firstOf(theirs...), nginx, kubectl} {
				cells = append(cells, cell(t.over(name, figure), spread.formatMedian))
			}
			cells = append(cells, cell(t.beside(figure), spread.String))
			rows, title = append(rows, row(cells...)), ""
		}
	}
	return strings.Join(append(rows, variants...), "")
}

// byProxy returns a Markdown table with a row for each proxy of a part.
func (t *table) byProxy(title string, p part) string {
	rows := []string{row(append([]string{title}, p.published...)...), "|---|" + strings.Repeat("--:|", len(p.published)) + "\n"}
	for _, name := range p.proxies {
		cells := []string{name}
		for _, figure := range p.published {
			cells = append(cells, spreadOf(t.over(name, figure)).formatMedian())
		}
		rows = append(rows, row(cells...))
	}
	return strings.Join(rows, "")
}

// setting says when, where and with which other programs the figures were measured.
func (r *result) setting() string {
	facts := []string{r.Machine}
	for _, name := range []string{haproxy, nginx, kubectl, wrk} {
		words := strings.Fields(strings.ReplaceAll(r.Versions[name], "/", " "))
		if i := slices.IndexFunc(words, func(w string) bool { return strings.Contains(w, ".") }); i >= 0 {
			facts = append(facts, name+" "+words[i])
		}
	}
	return fmt.Sprintf("Measured on %s in %d rounds of %v s: %s.\n", r.Started.Format(time.DateOnly), r.Rounds, r.Seconds, strings.Join(facts, "; "))
}
