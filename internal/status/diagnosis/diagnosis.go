// Package diagnosis turns the status of a process into problems. kuberelay status, kuberelay doctor and the
// status page all show the result of [Problems].
//
// The severity and remedy of an upstream or a credential come from the table in package cause.
//
// The commands call it themselves, because the status has only a part of each [Problem]. Scripts rely on
// their exit codes, so a problem keeps its severity, its check's name, and whether it fails doctor.
package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// The values of [admin.Problem.Severity].
const (
	Error   = "error"   // kuberelay status exits with 3
	Warning = "warning" // it does so with --strict
	Notice  = "notice"
)

// Phrases in remedies that doctor makes more precise, since it knows the file and the systemd unit. Build
// remedies from these constants.
const (
	Restart    = "restart kuberelay"
	SeeLog     = "see kuberelay's log"
	ConfigFile = "configuration file"
)

// Problem is an [admin.Problem] with what doctor needs to know.
type Problem struct {
	admin.Problem
	Of          string // doctor's heading
	Subject     string // the cluster that is not ready or has lost failover, or the URL of the issuer that fails; otherwise ""
	FailsDoctor bool   // otherwise doctor warns

	stillServes bool // it is an error that fails no request
}

// Problems returns what is wrong with a process, the most severe first. A cause comes before its symptoms.
func Problems(s admin.Status, now time.Time) []Problem {
	r := report{now: now, of: "process", operator: s.Config != nil}
	r.process(s)
	r.credentials(s)
	r.records(s)
	for _, c := range s.Clusters {
		r.cluster(c)
		r.nextStart(c)
		r.plainHTTP(s, c)
	}
	r.credentialFiles(s)
	r.drains(s)
	r.gossip(s)
	r.relay(s)
	rank := func(p Problem) int { return slices.Index([]string{Error, Warning, Notice}, p.Severity) }
	slices.SortStableFunc(r.found, func(a, b Problem) int { return cmp.Compare(rank(a), rank(b)) })
	return r.found
}

// WithProblems returns s with its fields Problems and Summary set.
func WithProblems(s admin.Status, now time.Time) admin.Status {
	problems := Problems(s, now)
	s.Summary = summary(s, problems)
	s.Problems = []admin.Problem{}
	for _, p := range problems {
		s.Problems = append(s.Problems, p.Problem)
	}
	return s
}

// report collects problems.
type report struct {
	now      time.Time
	operator bool   // see [cause.Reader]
	of       string // for the problems that are added next
	found    []Problem
}

// add adds a problem of which doctor warns.
func (r *report) add(severity, check, remedy, format string, args ...any) {
	r.found = append(r.found, Problem{
		Of: r.of, Severity: severity, Check: check, Cause: message.OneLine(fmt.Sprintf(format, args...)), Remedy: message.OneLine(remedy),
	})
}

// fail adds a problem that fails doctor.
func (r *report) fail(severity, check, remedy, format string, args ...any) {
	r.add(severity, check, remedy, format, args...)
	r.found[len(r.found)-1].FailsDoctor = true
}

// setSubject sets the Subject of the problem that was added last.
func (r *report) setSubject(subject string) { r.found[len(r.found)-1].Subject = subject }

// setStillServes marks the error that was added last as one that fails no request.
func (r *report) setStillServes() { r.found[len(r.found)-1].stillServes = true }

// remedy returns the remedy for a cause in a cluster.
func (r *report) remedy(why cause.Cause, c admin.ClusterStatus) string {
	return why.Remedy(cause.Reader{Operator: r.operator, ViaHosts: c.ViaHosts})
}

// distance formats the time between now and t.
func (r *report) distance(t time.Time) string { return duration.HumanDuration(r.now.Sub(t).Abs()) }

func errorIf(affectsUsers bool) string {
	if affectsUsers {
		return Error
	}
	return Warning
}
