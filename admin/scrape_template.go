package admin

import (
	"bufio"
	"bytes"
	"hash/maphash"
	"io"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// textTemplate is the library's text for a set of series, without their values. From one scrape to the next, usually
// only the values change, and checking, sorting and encoding the series is most of a scrape's work. It is immutable.
type textTemplate struct {
	format expfmt.Format
	lines  []templateLine
	end    string // the text after the last value
	series map[seriesID]lineRange
	kept   []any // what the IDs have the address of, so that nothing else gets that address
}

// templateLine is the place of one value.
type templateLine struct {
	before  string // the text since the previous value
	isCount bool
}

// lineRange has the lines of one series. A histogram or a summary has several.
type lineRange struct{ first, count int32 }

// sample is the value of one line.
type sample struct {
	value   float64
	isCount bool // it is a number of observations
}

// seriesID is a hash that tells series apart. The library, too, relies on 64 bits.
type seriesID uint64

var seriesSeed = maphash.MakeSeed()

// idOf returns a series' ID, and the pointer whose address is part of it.
func idOf(m prometheus.Metric, written *dto.Metric) (seriesID, any) {
	if _, lasts := m.(prometheus.Collector); lasts { // a counter, gauge or histogram, and not made for this scrape
		return seriesID(maphash.Comparable(seriesSeed, m)), m
	}
	id := maphash.Comparable(seriesSeed, m.Desc())
	for _, pair := range written.GetLabel() {
		id = maphash.Comparable(seriesSeed, [2]uint64{id, maphash.String(seriesSeed, pair.GetValue())})
	}
	return seriesID(id), m.Desc()
}

// appendSamples appends a series' values in the order of its lines.
func appendSamples(to []sample, m *dto.Metric) []sample {
	count := func(n uint64) sample { return sample{float64(n), true} }
	switch {
	case m.Counter != nil:
		return append(to, sample{value: m.Counter.GetValue()})
	case m.Histogram != nil:
		for _, bucket := range m.Histogram.GetBucket() {
			to = append(to, count(bucket.GetCumulativeCount()))
		}
		all := count(m.Histogram.GetSampleCount())
		return append(to, all, sample{value: m.Histogram.GetSampleSum()}, all)
	case m.Summary != nil:
		for _, quantile := range m.Summary.GetQuantile() {
			to = append(to, sample{value: quantile.GetValue()})
		}
		return append(to, sample{value: m.Summary.GetSampleSum()}, count(m.Summary.GetSampleCount()))
	case m.Untyped != nil:
		return append(to, sample{value: m.Untyped.GetValue()})
	}
	return append(to, sample{value: m.Gauge.GetValue()})
}

// newTextTemplate returns the template for what the library has gathered, and its values. It returns nil unless
// these give exactly the library's text, as they would not for a series with a time stamp.
func newTextTemplate(g gathered, format expfmt.Format) (*textTemplate, []float64) {
	text, err := encodeFamilies(g.families, format)
	if err != nil {
		return nil, nil
	}
	pieces := cutOutValues(text)
	t := &textTemplate{format: format, series: make(map[seriesID]lineRange, len(g.metricOf)), kept: make([]any, 0, len(g.metricOf))}
	samples := make([]sample, 0, len(pieces))
	for _, family := range g.families {
		for _, written := range family.GetMetric() {
			first := len(samples)
			samples = appendSamples(samples, written)
			id, pointer := idOf(g.metricOf[written], written)
			t.series[id] = lineRange{int32(first), int32(len(samples) - first)}
			t.kept = append(t.kept, pointer)
		}
	}
	if len(pieces) != len(samples)+1 || len(t.series) != len(t.kept) {
		return nil, nil
	}
	t.lines = make([]templateLine, len(samples))
	t.end = pieces[len(samples)]
	values := make([]float64, len(samples))
	for i, s := range samples {
		t.lines[i] = templateLine{pieces[i], s.isCount}
		values[i] = s.value
	}
	var filled maphash.Hash
	if t.fill(&filled, values); filled.Sum64() != maphash.String(filled.Seed(), text) {
		return nil, nil
	}
	return t, values
}

func encodeFamilies(families []*dto.MetricFamily, format expfmt.Format) (string, error) {
	var text bytes.Buffer
	encoder := expfmt.NewEncoder(&text, format)
	for _, family := range families {
		if err := encoder.Encode(family); err != nil {
			return "", err
		}
	}
	err := encoder.(expfmt.Closer).Close()
	return text.String(), err
}

// cutOutValues returns the text before each value, and then the rest. Each line but a comment ends with a value.
func cutOutValues(text string) []string {
	pieces := make([]string, 0, strings.Count(text, "\n")+1)
	from, at := 0, 0
	for line := range strings.Lines(text) {
		if line[0] != '#' {
			pieces = append(pieces, text[from:at+strings.LastIndexByte(line, ' ')+1])
			from = at + len(line) - len("\n")
		}
		at += len(line)
	}
	return append(pieces, text[from:])
}

// read returns the value of each line. It reports whether the metrics are exactly the template's series.
func (t *textTemplate) read(metrics []prometheus.Metric) (values []float64, same bool) {
	if len(metrics) != len(t.series) {
		return nil, false
	}
	values = make([]float64, len(t.lines))
	seen := make([]bool, len(t.lines))
	var written dto.Metric
	var samples []sample
	for _, m := range metrics {
		if written.Reset(); m.Write(&written) != nil {
			return nil, false
		}
		samples = appendSamples(samples[:0], &written)
		id, _ := idOf(m, &written)
		lines := t.series[id]
		if int(lines.count) != len(samples) || seen[lines.first] {
			return nil, false
		}
		seen[lines.first] = true
		for i, s := range samples {
			values[int(lines.first)+i] = s.value
		}
	}
	return values, true
}

// fill writes the text with the given values.
func (t *textTemplate) fill(to io.Writer, values []float64) {
	w := bufio.NewWriterSize(to, 32<<10)
	openMetrics := t.format.FormatType() == expfmt.TypeOpenMetrics
	for i, line := range t.lines {
		_, _ = w.WriteString(line.before) // the client may be gone
		_, _ = w.Write(appendValue(w.AvailableBuffer(), sample{values[i], line.isCount}, openMetrics))
	}
	_, _ = w.WriteString(t.end)
	_ = w.Flush()
}

// appendValue appends a value as the library does. In OpenMetrics, only a count looks like an integer.
func appendValue(to []byte, s sample, openMetrics bool) []byte {
	if openMetrics && s.isCount {
		return strconv.AppendUint(to, uint64(s.value), 10)
	}
	start := len(to)
	if s.value == 0 { // most values are, and -0 has no sign in the text
		to = append(to, '0')
	} else {
		to = strconv.AppendFloat(to, s.value, 'g', -1, 64)
	}
	if openMetrics && !bytes.ContainsAny(to[start:], ".eNI") {
		to = append(to, ".0"...)
	}
	return to
}
