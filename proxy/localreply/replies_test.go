package localreply

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

func TestRequestTargetsThatAreNotProxied(t *testing.T) {
	for _, c := range []struct {
		name, method, path string
		code               int
		message            string
	}{
		{"CONNECT", http.MethodConnect, "", 405, "CONNECT is not proxied"},
		{"TRACE", http.MethodTrace, "/api", 405, "TRACE is not proxied"},
		{"GET *", http.MethodGet, "*", 400, "the server as a whole"},
		{"no path", http.MethodGet, "", 400, "has no path"},
	} {
		h := http.Header{}
		got := Form(h, &http.Request{Method: c.method, URL: &url.URL{Path: c.path}})
		if got.Code != c.code || !strings.Contains(got.Message, c.message) {
			t.Errorf("answer %d %q, want %d and %q", got.Code, got.Message, c.code, c.message)
		}
		if allow := h.Get("Allow"); (allow != "") != (c.code == 405) {
			t.Errorf("%s: Allow is %q, want it with 405 only", c.name, allow)
		}
	}
}

// client-go repeats any request after Retry-After, so only unprocessed requests may get the header.
func TestAnswersAreKubernetesStatuses(t *testing.T) {
	why := errors.New("why")
	ended := func(reason flight.CloseReason) Status {
		return Ended(&flight.EndedError{Reason: reason, Message: "why"})
	}
	for name, c := range map[string]struct {
		answer           Status
		code             int
		retryAfter, text string
	}{
		"no host":            {NoHost("why"), 503, "1", "no kuberelay host of the cluster can be used: why"},
		"no upstream":        {NoUpstream("why"), 503, "1", "why"},
		"no credential":      {Credential("why"), 503, "1", "why"},
		"a lost response":    {BadGateway("why"), 502, "", "may have been processed"},
		"a timeout":          {Timeout("why"), 504, "", "may have been processed"},
		"an unknown client":  {Unauthenticated(why), 401, "", "why"},
		"a client's limit":   {Limit(&limit.Exceeded{Limit: "rate", RetryAfter: 7}), 429, "7", ""},
		"a revocation":       {ended(flight.CloseRevoked), 401, "", "why"},
		"a narrower policy":  {ended(flight.ClosePolicy), 403, "", "why"},
		"a lower limit":      {ended(flight.CloseLimit), 429, "1", "why"},
		"a reload":           {ended(flight.CloseReload), 502, "", "why"},
		"a failed upgrade":   {NoUpgrade(200), 502, "", "status 200"},
		"a redirect":         {Redirect(), 502, "", "another server"},
		"a failed audit log": {Audit(), 503, "1", "audit event"},
		"a failed recording": {Recording(why), 503, "", "why"},
		"a refused token":    {RefusedCredential("id"), 502, "", "look up Audit-Id id"},
		"a full listener":    {Full(4096), 503, "1", "4096"},
	} {
		w := httptest.NewRecorder()
		c.answer.Write(w, "id")
		var got metav1.Status
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if w.Code != c.code || int(got.Code) != c.code || got.Kind != "Status" || !strings.Contains(got.Message, c.text) || got.Details.Causes[0].Type == "" {
			t.Errorf("%s: got %d %s, want a Status with %d, a cause and %q", name, w.Code, w.Body, c.code, c.text)
		}
		h := w.Header()
		if own := h.Get(hosts.OwnAnswerHeader) != ""; own != (c.code == 502 || c.code == 503) || h.Get("Retry-After") != c.retryAfter || h.Get(AuditIDHeader) != "id" {
			t.Errorf("%s: got %v, want Retry-After %q, the Audit-Id, and the mark on 502 and 503 only", name, h, c.retryAfter)
		}
	}
}

func TestADocumentReplacesTheStatusAndAWarningIsQuoted(t *testing.T) {
	w := httptest.NewRecorder()
	Status{Code: 503, Document: []byte("{}"), Warning: "log in\n"}.Write(w, "id")
	if got := w.Header().Get("Warning"); w.Body.String() != "{}\n" || got != `299 - "log in"` {
		t.Errorf("got the body %q and the warning %q", w.Body, got)
	}
}

func TestAClientsAuditIDIsKept(t *testing.T) {
	r := &http.Request{Header: http.Header{AuditIDHeader: {"mine"}}}
	if got := AuditID(r); got != "mine" {
		t.Errorf("got %q, want the client's", got)
	}
	if r.Header.Set(AuditIDHeader, ""); AuditID(r) == "" {
		t.Error("an empty Audit-Id is kept, want a new one")
	}
}
