package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// result is a whole run, as -json writes it.
type result struct {
	Started  time.Time         `json:"started"`
	Machine  string            `json:"machine"`
	Seconds  float64           `json:"secondsPerMeasurement"`
	Versions map[string]string `json:"versions"`
	Tables   []*table          `json:"parts"`
}

// table is what one part has measured.
type table struct {
	Part    string   `json:"part"`
	Figures []string `json:"figures"`
	// Rounds has, for each proxy and round, the values of the figures.
	Rounds map[string][][]float64 `json:"rounds"`
}

// spread is the median and the range of a value over the rounds.
type spread struct{ median, min, max float64 }

func spreadOf(values []float64) spread {
	if len(values) == 0 {
		return spread{}
	}
	v := slices.Sorted(slices.Values(values))
	return spread{median: (v[(len(v)-1)/2] + v[len(v)/2]) / 2, min: v[0], max: v[len(v)-1]}
}

// precision is the uncertainty at which a part ends. Two runs then agree within about 10%.
const precision = 0.06

// uncertainty returns half the width of an interval that has the true median in 95% of runs, as
// a share of the median. The interval's ends are two of the values, so it assumes no distribution.
// Fewer than six values give no such interval, and their range has to do.
func uncertainty(values []float64) float64 {
	v, n := slices.Sorted(slices.Values(values)), float64(len(values))
	outside := max(0, int((n-1-1.96*math.Sqrt(n))/2))
	return (v[len(v)-1-outside] - v[outside]) / 2 / math.Abs(spreadOf(v).median)
}

// digits is how many decimals the values are printed with.
func (s spread) digits() int {
	switch m := math.Abs(s.median); {
	case m >= 1000 || m == math.Trunc(m) && s.min == math.Trunc(s.min) && s.max == math.Trunc(s.max):
		return 0
	case m >= 10:
		return 1
	}
	return 2
}

func (s spread) formatMedian() string { return fmt.Sprintf("%.*f", s.digits(), s.median) }

func (s spread) String() string {
	return fmt.Sprintf("%s (%.*f–%.*f)", s.formatMedian(), s.digits(), s.min, s.digits(), s.max)
}

// over returns a figure's value in each round.
func (t *table) over(proxy, figure string) []float64 {
	var values []float64
	for _, round := range t.Rounds[proxy] {
		values = append(values, round[slices.Index(t.Figures, figure)])
	}
	return values
}

func (t *table) print(out io.Writer, proxies []string) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "  proxy\t"+strings.Join(t.Figures, "\t"))
	for _, proxy := range proxies {
		if len(t.Rounds[proxy]) == 0 {
			continue
		}
		fmt.Fprint(w, "  "+proxy)
		for _, figure := range t.Figures {
			fmt.Fprintf(w, "\t%v", spreadOf(t.over(proxy, figure)))
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush()
}

// resume begins with the tables in the file of an earlier run, if there is one.
func (r *result) resume(file string) error {
	text, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var old result
	if err == nil {
		err = json.Unmarshal(text, &old)
	}
	if err != nil {
		return fmt.Errorf("read the earlier run in %s: %w", file, err)
	}
	if old.Machine != r.Machine || old.Versions[relay] != r.Versions[relay] || old.Seconds != r.Seconds {
		return fmt.Errorf("%s is of another build, machine or -duration (%s on %s): remove it, or name another file", file, old.Versions[relay], old.Machine)
	}
	maps.Copy(old.Versions, r.Versions)
	r.Versions, r.Tables = old.Versions, old.Tables
	return nil
}

// put adds a part's table, in place of an earlier one.
func (r *result) put(t *table) {
	r.Tables = append(slices.DeleteFunc(r.Tables, func(old *table) bool { return old.Part == t.Part }), t)
}

// arrange puts the tables into the order of the parts. It fails unless all were measured.
func (r *result) arrange(parts []part) error {
	var tables []*table
	var missing []string
	for _, p := range parts {
		if i := slices.IndexFunc(r.Tables, func(t *table) bool { return t.Part == p.name && len(t.Rounds[p.proxies[0]]) > 0 }); i >= 0 {
			tables = append(tables, r.Tables[i])
		} else {
			missing = append(missing, p.name)
		}
	}
	if missing != nil {
		return fmt.Errorf("the page needs these parts too: -only=%s", strings.Join(missing, ","))
	}
	r.Tables = tables
	return nil
}

func (r *result) write(file string) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(b, '\n'), 0o644)
}
