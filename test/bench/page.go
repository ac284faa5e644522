package main

import (
	"fmt"
	"os"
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

// writePage replaces the figures of a page. parts are those of r.Tables, in the same order.
func (r *result) writePage(file string, parts []part) error {
	head, tail, err := readPage(file)
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(head+"\n"+r.figures(parts)+"\n"+r.goals(parts)+"\n"+r.setting()+"\n"+tail), 0o644)
}

func row(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

// figures returns the Markdown tables of the medians.
func (r *result) figures(parts []part) string {
	rows := []string{row("part", "figure", "kuberelay", "HAProxy", "nginx", "kubectl proxy"), "|---|---|--:|--:|--:|--:|\n"}
	var variants []string
	for i, p := range parts {
		title := "`" + p.name + "`: " + p.title
		if p.variants {
			variants = append(variants, "\n"+r.Tables[i].byProxy(title, p))
			continue
		}
		for _, figure := range p.published {
			cells := []string{title, figure}
			for _, column := range [][]string{{relay, passthrough}, {haproxy, haproxyTCP}, {nginx}, {kubectl}} {
				cell := ""
				for _, name := range column {
					if values := r.Tables[i].over(name, figure); len(values) > 0 && cell == "" {
						cell = spreadOf(values).formatMedian()
					}
				}
				cells = append(cells, cell)
			}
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

// goals returns the Markdown table of the comparisons that have a goal or a limit.
func (r *result) goals(parts []part) string {
	bound := func(most float64) string {
		if most == unlimited {
			return ""
		}
		return fmt.Sprint(most)
	}
	rows := []string{row("part", "comparison", "median (range)", "goal", "limit"), "|---|---|--:|--:|--:|\n"}
	for i, p := range parts {
		for _, l := range p.limits {
			values := l.values(r.Tables[i])
			if len(values) == 0 || l.other == earlier || l.goal == unlimited && l.most == unlimited {
				continue
			}
			s, goal := spreadOf(values), bound(l.goal)
			if s.median > l.goal {
				goal += ", **not met**"
			}
			rows = append(rows, row("`"+p.name+"`", l.String(), s.String(), goal, bound(l.most)))
		}
	}
	return strings.Join(rows, "")
}

// setting says when, where and with which other programs the figures were measured.
func (r *result) setting() string {
	facts := []string{r.Machine}
	for _, name := range []string{haproxy, nginx, kubectl} {
		words := strings.Fields(strings.ReplaceAll(r.Versions[name], "/", " "))
		if i := slices.IndexFunc(words, func(w string) bool { return strings.Contains(w, ".") }); i >= 0 {
			facts = append(facts, name+" "+words[i])
		}
	}
	return fmt.Sprintf("Measured on %s in %d rounds of %v s: %s.\n", r.Started.Format(time.DateOnly), r.Rounds, r.Seconds, strings.Join(facts, "; "))
}
