package testdaemon

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// Event is a line of the audit log.
type Event struct {
	AuditID, Stage, RequestURI, Verb string
	User                             struct{ Username, UID string }
	ObjectRef                        struct{ Name string }
	ImpersonatedUser                 *struct {
		Username string
		Groups   []string
	}
	ResponseStatus *struct {
		Code    int
		Message string
	}
	Annotations map[string]string
}

// Events are those of the audit log so far, of one request if an ID is given.
func (r *Shared) Events(id string) []Event {
	r.T.Helper()
	raw, err := os.ReadFile(r.Path("audit"))
	if err != nil {
		r.T.Fatal(err)
	}
	var all []Event
	for line := range strings.Lines(string(raw)) {
		if !strings.HasSuffix(line, "\n") {
			break // it is being written
		}
		var e Event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			r.T.Fatalf("audit line %q: %v", line, err)
		}
		if id == "" || e.AuditID == id {
			all = append(all, e)
		}
	}
	return all
}

// RequestEvents are the events of clients' requests so far.
func (r *Shared) RequestEvents() []Event {
	r.T.Helper()
	return slices.DeleteFunc(r.Events(""), func(e Event) bool { return e.Annotations["kuberelay/listener"] == "" })
}

// AwaitEvent waits for the event of a request at a stage.
func (r *Shared) AwaitEvent(stage string, is func(Event) bool) Event {
	r.T.Helper()
	var found Event
	r.Await(fmt.Sprintf("an audit event %s", stage), func() bool {
		for _, e := range r.Events("") {
			if e.Stage == stage && is(e) {
				found = e
				return true
			}
		}
		return false
	})
	return found
}

// AwaitCut waits for the events that say how many streams of each client were
// ended, and wants no other one to be ended from outside.
func (r *Shared) AwaitCut(reason string, want map[string]int) {
	r.T.Helper()
	var got map[string]int
	r.Await(fmt.Sprintf("%v streams ended as %s", want, reason), func() bool {
		got = map[string]int{}
		for _, e := range r.Events("") {
			if e.Stage == "ResponseComplete" && e.Annotations["kuberelay/close-reason"] == reason {
				got[e.User.Username]++
			}
		}
		for client, n := range want {
			if got[client] < n {
				return false
			}
		}
		return true
	})
	if !maps.Equal(got, want) {
		r.T.Errorf("ended as %s: %v, want %v", reason, got, want)
	}
}
