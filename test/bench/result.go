package main

import (
	"encoding/json"
	"fmt"
	"io"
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
	Rounds   int               `json:"rounds"`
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

func (r *result) write(file string) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(b, '\n'), 0o644)
}
