//go:build slow

package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestTheHTTP2ClientChecksAnswers(t *testing.T) {
	for name, tc := range map[string]struct {
		handler http.Handler
		http2   bool
		size    int
		wrong   string // part of the error
	}{
		"right":      {withToken(originHandler()), true, smallSize, ""},
		"no token":   {originHandler(), true, 0, "HTTP/2.0 401"},
		"HTTP/1.1":   {withToken(originHandler()), false, smallSize, "HTTP/1.1 200"},
		"wrong size": {withToken(originHandler()), true, 1, "1024 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewTestServer(t, tc.handler)
			s.EnableHTTP2 = tc.http2
			s.StartTLS()
			err := workload{path: smallPath, size: tc.size}.getOverHTTP2(s.Client(), s.URL)
			if (err == nil) != (tc.wrong == "") || !strings.Contains(fmt.Sprint(err), tc.wrong) {
				t.Errorf("error %v, want %q", err, tc.wrong)
			}
		})
	}
}

func TestH2loadsSummaryCountsOnlyOverHTTP2(t *testing.T) {
	const summary = "Application protocol: %s\n\nrequests: 120 total, 184 started, 120 done, 117 succeeded, 3 failed, 0 errored, 0 timeout\n"
	if m, err := parseH2load(fmt.Appendf(nil, summary, "h2"), 2*time.Second); err != nil || m.Requests != 117 || m.Errors != 3 || m.Seconds != 2 {
		t.Errorf("%+v, error %v", m, err)
	}
	if m, err := parseH2load(fmt.Appendf(nil, summary, "http/1.1"), time.Second); err == nil {
		t.Errorf("HTTP/1.1 was accepted: %+v", m)
	}
}
