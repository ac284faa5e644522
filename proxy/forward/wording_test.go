package forward

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"net/http/httptest"
	"net/url"
	"regexp"
	"syscall"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestAHostsLostWriteKeepsItsReleasedForm(t *testing.T) {
	releasedPattern := regexp.MustCompile(`:\d+, (write|response header)[: ]`)
	releasedCauses := map[metav1.CauseType]func(string) localreply.Status{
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
		for cause, respond := range releasedCauses {
			w := httptest.NewRecorder()
			respond(test.err.Error()).Write(w, "id")
			var sent metav1.Status
			if err := json.Unmarshal(w.Body.Bytes(), &sent); err != nil {
				t.Fatal(err)
			}
			if causes := sent.Details.Causes; len(causes) != 1 || causes[0].Type != cause {
				t.Errorf("%q has the causes %v, want only %s", sent.Message, causes, cause)
			}
			if got := releasedPattern.MatchString(sent.Message); got != test.lost {
				t.Errorf("a released proxy takes %q for lost: %v, want %v", sent.Message, got, test.lost)
			}
			resp := w.Result()
			if got := lostAtHost(resp) != nil; got != test.lost {
				t.Errorf("this proxy takes %q for lost: %v, want %v", sent.Message, got, test.lost)
			}
			resp.Body.Close()
		}
	}
}

func TestAnOutageNamesItsCauseOnce(t *testing.T) {
	target := health.Target{ID: "a:443", URL: &url.URL{Scheme: "https", Host: "a:443"}}
	for _, cause := range []error{syscall.ECONNREFUSED, syscall.EHOSTUNREACH, x509.UnknownAuthorityError{}} {
		prober := health.NewHTTPProber(health.HTTPProberOptions{
			Dial: func(context.Context, string, string) (net.Conn, error) { return nil, cause },
		})
		states := prober.Probe(t.Context(), target, "/readyz", true).Err.Error()
		failed := &httpclient.Error{Addr: target.ID, Phase: httpclient.PhaseDial, Err: cause}
		if got := unavailableMessage(failed, states); got != states {
			t.Errorf("got %q, want only %q", got, states)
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
