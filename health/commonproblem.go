package health

import (
	"fmt"
	"slices"
)

// AllSlow is passed to [Options.OnTrouble] when the API servers accept connections, but none responds
// in time. They stay in use.
const AllSlow = "no API server answers in time"

// commonProblem describes the problem that all responding targets share. total is the size of the
// group. It returns "" if a target passes, if the problems differ, if no target responds, or if only
// one of several does.
func commonProblem(check string, responses []probeResponse, total int) string {
	onlyOneOfSeveral := len(responses) == 1 && total > 1
	if len(responses) == 0 || onlyOneOfSeveral {
		return ""
	}
	who := "all API servers"
	refuse := " refuse"
	fail := " fail"
	switch {
	case total == 1:
		who = "the only API server"
		refuse = " refuses"
		fail = " fails"
	case len(responses) < total:
		who = fmt.Sprintf("all API servers that respond (%d of %d)", len(responses), total)
	}
	switch {
	case sameKind(responses, Credential):
		return who + refuse + " the probe's credential"
	case !sameKind(responses, NotReady):
		return ""
	}
	checks := responses[0].checks
	for _, a := range responses[1:] {
		checks = intersect(checks, a.checks)
	}
	if len(checks) == 0 {
		return who + fail + " " + check
	}
	return who + fail + " " + check + " check [" + listChecks(checks) + "]"
}

// sameKind reports whether every response is of the given kind.
func sameKind(responses []probeResponse, kind ResultKind) bool {
	return !slices.ContainsFunc(responses, func(a probeResponse) bool { return a.kind != kind })
}
