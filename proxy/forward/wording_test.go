package forward

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// A proxy of v0.15.0 reads only the message and the single cause, and a host of v0.15.0 sends only those.
func TestAHostsLostWriteIsRecognizedByItsHeaderAndByItsMessage(t *testing.T) {
	pattern := regexp.MustCompile(`:\d+, (write|response header)[: ]`)
	responses := map[metav1.CauseType]func(string) localreply.Status{
		"UpstreamLost": localreply.BadGateway, "UpstreamTimeout": localreply.Timeout,
	}
	for _, test := range []struct {
		err  error
		lost bool
	}{
		{&httpclient.Error{Addr: "a:443", Phase: httpclient.PhaseWrite, Err: io.EOF}, true},
		{&httpclient.Error{Addr: "a:443", Phase: httpclient.PhaseHeader, Err: io.EOF}, true},
		{&httpclient.Error{Addr: "[::1]:443", Phase: httpclient.PhaseHeader, Reused: true, Err: io.EOF}, true},
		{&httpclient.Error{Addr: "a:443", Phase: httpclient.PhaseDial, Err: io.EOF}, false},
		{revokedBy("a:443"), false},
	} {
		for cause, respond := range responses {
			w := httptest.NewRecorder()
			lostFailure(respond(test.err.Error()), test.err).Answer.Write(w, "id")
			var sent metav1.Status
			if err := json.Unmarshal(w.Body.Bytes(), &sent); err != nil {
				t.Fatal(err)
			}
			if causes := sent.Details.Causes; len(causes) != 1 || causes[0].Type != cause {
				t.Errorf("%q has the causes %v, want only %s", sent.Message, causes, cause)
			}
			if got := pattern.MatchString(sent.Message); got != test.lost {
				t.Errorf("a proxy of v0.15.0 takes %q for lost: %v, want %v", sent.Message, got, test.lost)
			}
			headerOnly := strings.ReplaceAll(w.Body.String(), test.err.Error(), "other words")
			for header, body := range map[string]string{w.Header().Get(hosts.UnansweredHeader): headerOnly, "": w.Body.String()} {
				resp := &http.Response{StatusCode: w.Code, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}
				resp.Header.Set(hosts.UnansweredHeader, header)
				if got := lostAtHost(resp) != nil; got != test.lost {
					t.Errorf("with the header %q, this proxy takes %s for lost: %v, want %v", header, body, got, test.lost)
				}
			}
			if got, want := w.Header().Get(hosts.UnansweredHeader), strconv.FormatBool(test.lost); got != want {
				t.Errorf("%q has the header %q, want %q", sent.Message, got, want)
			}
		}
	}
}

func TestOnlyADeclinedDialIsExplainedByAllUpstreams(t *testing.T) {
	c := NewCluster("", poolOf(&upstream.Upstream{ID: "b"}), &fakecluster.Owner{Explained: &upstream.Outage{States: "a is DOWN"}})
	for err, want := range map[error]string{httpclient.DeclinedError{Err: io.EOF}: "a is DOWN", io.EOF: ""} {
		if got := c.outage(err).States; got != want {
			t.Errorf("after %T: got %q, want %q", err, got, want)
		}
	}
}
