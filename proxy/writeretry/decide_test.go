package writeretry

import (
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/proxy/target"
)

func TestDecide(t *testing.T) {
	for name, test := range map[string]struct {
		known progress
		want  step
	}{
		"an update is repeated":              {progress{kindUpdate, false, false, objectUnread}, stepRepeat},
		"its success is passed on":           {progress{kindUpdate, true, true, objectUnread}, stepPassOn},
		"its refusal is not":                 {progress{kindUpdate, true, false, objectUnread}, stepFail},
		"a create is repeated":               {progress{kindCreate, false, false, objectUnread}, stepRepeat},
		"a refused create is read back":      {progress{kindCreate, true, false, objectUnread}, stepRead},
		"the same content confirms it":       {progress{kindCreate, true, false, objectAsSent}, stepReportCreated},
		"similar content needs a dry run":    {progress{kindCreate, true, false, objectSimilar}, stepDryRun},
		"other content does not":             {progress{kindCreate, true, false, objectNew}, stepFail},
		"an older object does not":           {progress{kindCreate, true, false, objectOlder}, stepFail},
		"a missing object does not":          {progress{kindCreate, true, false, objectGone}, stepFail},
		"a Lease's create is repeated":       {progress{kindCreateLease, false, false, objectUnread}, stepRepeat},
		"a Lease is not read back":           {progress{kindCreateLease, true, false, objectUnread}, stepFail},
		"a DELETE reads first":               {progress{kindDelete, false, false, objectUnread}, stepRead},
		"a missing object confirms it":       {progress{kindDelete, false, false, objectGone}, stepReportDeleted},
		"an older object is deleted":         {progress{kindDelete, false, false, objectOlder}, stepRepeat},
		"a new object is left alone":         {progress{kindDelete, false, false, objectNew}, stepFail},
		"an unreadable object is left alone": {progress{kindDelete, false, false, objectUnknown}, stepFail},
		"a refused DELETE reads again":       {progress{kindDelete, true, false, objectUnread}, stepRead},
		"its first attempt has landed late":  {progress{kindDelete, true, false, objectGone}, stepReportDeleted},
		"there is no third DELETE":           {progress{kindDelete, true, false, objectOlder}, stepFail},
	} {
		if got := decide(test.known); got != test.want {
			t.Errorf("%s: step %d, want %d", name, got, test.want)
		}
	}
}

func TestJudge(t *testing.T) {
	const date, asJSON = "Thu, 01 Jan 2026 00:00:10 GMT", "application/json"
	w := &write{name: "a", target: target.Target{Resource: "pods"}, encoding: asJSON}
	w.sent = decode("application/yaml", []byte("metadata: {name: a, creationTimestamp: null}\nspec: {ports: [80], from: []}\nstatus: {}"))
	pod := func(second, spec string) string {
		return `{"metadata":{"name":"a","uid":"1","creationTimestamp":"2026-01-01T00:00:` + second + `Z"},"spec":` + spec + `}`
	}
	notFound := func(details string) string { return `{"kind":"Status","reason":"NotFound","details":` + details + `}` }
	for name, test := range map[string]struct {
		code       int
		date, body string
		want       objectState
	}{
		"with defaults":               {200, date, pod("08", `{"ports":[80,81],"b":1}`), objectAsSent},
		"perhaps a little older":      {200, date, pod("07", `{"ports":[80]}`), objectAsSent},
		"certainly older":             {200, date, pod("06", `{"ports":[80]}`), objectOlder},
		"another value":               {200, date, pod("08", `{"ports":[81]}`), objectSimilar},
		"another type":                {200, date, pod("08", `{"ports":[{}]}`), objectSimilar},
		"a list that should be empty": {200, date, pod("08", `{"ports":[80],"from":[1]}`), objectSimilar},
		"a missing value":             {200, date, pod("08", `{}`), objectSimilar},
		"no Date":                     {200, "", pod("06", `{}`), objectUnknown},
		"a truncated response":        {0, date, pod("06", `{}`), objectUnknown},
		"a login page":                {200, date, "<html>", objectUnknown},
		"NotFound":                    {404, date, notFound(`{"name":"a","kind":"pods"}`), objectGone},
		"of another object":           {404, date, notFound(`{"name":"b","kind":"pods"}`), objectUnknown},
		"of its namespace":            {404, date, notFound(`{"name":"a","kind":"namespaces"}`), objectUnknown},
		"of an unknown resource":      {404, date, notFound(`{}`), objectUnknown},
		"a gateway's 404 in text":     {404, date, "404 page not found", objectUnknown},
	} {
		read := &readResponse{code: test.code, header: http.Header{"Date": {test.date}}}
		read.body.WriteString(test.body)
		if got := w.judge(read, 2500*time.Millisecond); got != test.want {
			t.Errorf("%s: state %d, want %d", name, got, test.want)
		}
	}
}
