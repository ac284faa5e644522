package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
	text := fmt.Sprintf("%s\n![%s](%s)\n\n%s\n%s\n%s", head, pictureTitle, filepath.Base(picture), r.figures(parts), r.setting(parts), tail)
	return errors.Join(os.WriteFile(file, []byte(text), 0o644), os.WriteFile(picture, []byte(r.picture(parts)), 0o644))
}

// The candidates that stand in the page's columns for kuberelay and HAProxy.
var (
	ours   = []string{relay, served, multiplexed, passthrough, servedMetrics}
	theirs = []string{haproxy, haproxyServe, haproxyHTTP2, haproxyTCP, haproxyMetrics}
)

// further has the page's names of the candidates in its last column.
var further = map[string]string{
	nginx: "nginx", kubectl: "kubectl proxy", bare: "floor",
	haproxy + multiplexing: "multiplexing", haproxyHTTP2 + multiplexing: "multiplexing",
}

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

// figures returns the Markdown tables of the medians: of the commands, of the proxies, and of each
// part with variants.
func (r *result) figures(parts []part) string {
	commands := []string{row("`kubectl get pods`, ms", "kubectl alone", "with kuberelay", "ratio (range)"), "|---|--:|--:|--:|\n"}
	proxies := []string{"\n", row("part", "figure", "kuberelay", "HAProxy", "ratio (range)", "others"), "|---|---|--:|--:|--:|---|\n"}
	var variants []string
	for i, p := range parts {
		t, title := r.Tables[i], "`"+p.name+"`: "+p.title
		median := func(name, figure string) string { return cell(t.over(name, figure), spread.formatMedian) }
		switch {
		case p.commands:
			ratio := limit{figure: commandTime, proxy: p.proxies[0], relation: over, other: plainKubectl}.values(t)
			commands = append(commands, row(title, median(plainKubectl, commandTime), median(p.proxies[0], commandTime), cell(ratio, spread.String)))
		case p.variants:
			variants = append(variants, "\n", t.byProxy(title, p))
		default:
			for _, figure := range p.published {
				var others []string
				for _, name := range p.proxies {
					if value := median(name, figure); value != "" && further[name] != "" {
						others = append(others, further[name]+" "+value)
					}
				}
				proxies = append(proxies, row(title, figure, median(t.firstOf(ours...), figure), median(t.firstOf(theirs...), figure),
					cell(t.beside(figure), spread.String), strings.Join(others, ", ")))
				title = ""
			}
		}
	}
	return strings.Join(slices.Concat(commands, proxies, variants), "")
}

// byProxy returns a Markdown table with a row for each proxy of a part.
func (t *table) byProxy(title string, p part) string {
	rows := []string{row(append([]string{title}, p.published...)...), "|---|" + strings.Repeat("--:|", len(p.published)) + "\n"}
	for _, name := range p.proxies {
		if name == earlier {
			continue
		}
		cells := []string{name}
		for _, figure := range p.published {
			cells = append(cells, spreadOf(t.over(name, figure)).formatMedian())
		}
		rows = append(rows, row(cells...))
	}
	return strings.Join(rows, "")
}

// setting says where, with which programs and how precisely the figures were measured.
func (r *result) setting(parts []part) string {
	facts := []string{r.Versions[relay], r.Machine}
	for _, name := range []string{haproxy, nginx, kubectl, wrk, h2load} {
		words := strings.Fields(strings.ReplaceAll(r.Versions[name], "/", " "))
		if i := slices.IndexFunc(words, func(w string) bool { return strings.Contains(w, ".") }); i >= 0 {
			facts = append(facts, name+" "+words[i])
		}
	}
	var imprecise []string
	for i, p := range parts {
		onPage := p.commands || len(p.published) > 0
		if onPage && len(r.Tables[i].imprecise(p.limits)) > 0 {
			imprecise = append(imprecise, "`"+p.name+"`")
		}
	}
	text := fmt.Sprintf("The figures above come from rounds of %v s with %s.", r.Seconds, strings.Join(facts, "; "))
	if imprecise != nil {
		text += fmt.Sprintf(" Some ratios of %s are less precise than ±%.0f%%.", strings.Join(imprecise, ", "), 100*precision)
	}
	return text + "\n"
}
