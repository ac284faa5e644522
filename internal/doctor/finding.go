package doctor

import (
	"fmt"
	"slices"
	"sync"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Verdict is the result of a check.
type Verdict string

// The verdicts.
const (
	OK      Verdict = "ok"
	Warning Verdict = "warning" // it works, or may work, but needs attention
	Failed  Verdict = "failed"
)

// Finding is the result of one check. A check is skipped, and has no finding,
// if something that it needs was found missing.
type Finding struct {
	// Of is what was examined, such as "cluster prod, 10.0.0.11:6443".
	Of string `json:"of"`
	// Check is the check's name, a word fixed in the code, such as "tls".
	Check   string  `json:"check"`
	Verdict Verdict `json:"verdict"`
	// Text is what was found.
	Text string `json:"text"`
	// Do is what to do about it. Empty for OK.
	Do string `json:"do,omitempty"`
	// Subject is the Subject of the diagnosis.Problem that the finding reports, if any.
	Subject string `json:"-"`
}

// ClusterHeading is [Finding.Of] for a cluster. The headings of its API servers begin with it.
func ClusterHeading(name string) string { return "cluster " + name }

func serverHeading(cluster, id string) string { return ClusterHeading(cluster) + ", " + id }

func issuerHeading(url string) string { return "issuer " + url }

// findings collects the findings about one subject.
type findings struct {
	of   string
	list []Finding
}

func (f *findings) ok(check, format string, args ...any) {
	f.list = append(f.list, Finding{Of: f.of, Check: check, Verdict: OK, Text: fmt.Sprintf(format, args...)})
}

func (f *findings) warn(check, do, format string, args ...any) {
	f.list = append(f.list, Finding{Of: f.of, Check: check, Verdict: Warning, Text: fmt.Sprintf(format, args...), Do: do})
}

func (f *findings) fail(check, do, format string, args ...any) {
	f.list = append(f.list, Finding{Of: f.of, Check: check, Verdict: Failed, Text: fmt.Sprintf(format, args...), Do: do})
}

// bySubject moves each finding to the earlier ones about its subject.
func bySubject(all []Finding) []Finding {
	first := map[string]int{}
	for i, f := range slices.Backward(all) {
		first[f.Of] = i
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return first[a.Of] - first[b.Of] })
	return all
}

var checkGuard = guard.At("doctor")

// panicFindings is the finding of a check that panicked.
var panicFindings = []Finding{{
	Of: "kuberelay doctor", Check: "panic", Verdict: Failed, Text: guard.ErrPanicked.Error(),
	Do: "report it to the project, with the output",
}}

// maxConcurrent bounds how many things are examined at once.
const maxConcurrent = 16

// inParallel calls examine for all things concurrently, and returns the findings in the order of things.
func inParallel[T any](things []T, examine func(T) []Finding) []Finding {
	found := make([][]Finding, len(things))
	slots := make(chan struct{}, maxConcurrent)
	var work sync.WaitGroup
	for i, thing := range things {
		found[i] = panicFindings
		checkGuard.GoIn(&work, func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			found[i] = examine(thing)
		})
	}
	work.Wait()
	var all []Finding
	for _, f := range found {
		all = append(all, f...)
	}
	return all
}
