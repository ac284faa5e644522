//go:build slow

package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// TestAShortStormFindsNothing is make suite NAME=storm in short: one seed, most kinds of clients
// and ways of API servers.
func TestAShortStormFindsNothing(t *testing.T) {
	testenv.NeedLinux(t, "/proc")
	if !testenv.Long() {
		t.Skip("it links kuberelay and loads it for seconds; make nightly runs it")
	}
	o := options{binary: filepath.Join(t.TempDir(), "kuberelay"), duration: 8 * time.Second, clients: 8, kinds: clumsies, ways: ways}
	if err := build(t.Context(), o.binary); err != nil {
		t.Fatal(err)
	}
	counts := newTally()
	s, err := run(t.Context(), o, 1, counts)
	if err != nil {
		t.Fatal(err)
	}
	if len(s.findings) > 0 {
		s.report(t.Errorf)
	}
	if s.right.Load() < 20 {
		t.Errorf("only %d innocent requests were answered: this shows nothing", s.right.Load())
	}
	t.Logf("%d innocent requests; what happened:\n%s", s.answers.Load(), counts)
	if missing := counts.missing(o); len(missing) > len(ways)/2 {
		t.Errorf("too little happened, nothing of: %s", strings.Join(missing, "; "))
	}
}

// kuberelay sends other requests than watches over HTTP/2 only now and then, as when
// its pool has been quiet, so a short storm may never show this.
func TestAnAPIServerAnswersAndChecksAWriteOverHTTP2(t *testing.T) {
	s := &storm{tally: newTally(), found: make(chan struct{}), ledger: ledger{entries: map[string]*entry{}}}
	server := &apiServer{storm: s}
	post := func(e *entry, body string) *httptest.ResponseRecorder {
		left, leave := context.WithCancel(t.Context())
		leave() // so that a watch ends
		r := httptest.NewRequestWithContext(left, "POST", "/api/v1/namespaces/"+e.id+"/configmaps", strings.NewReader(body))
		r.TLS = &tls.ConnectionState{}
		r.Header.Set("Audit-Id", "audit")
		e.who = perceived(r.Header, r.TLS)
		w := httptest.NewRecorder()
		server.serveHTTP2(w, r)
		return w
	}

	e := s.ledger.add(&entry{method: "POST", way: inOrder, length: 100})
	w := post(e, string(e.payload()))
	(&innocent{storm: s}).judge(e, &http.Response{StatusCode: w.Code, Header: w.Header()}, w.Body.Bytes())
	if len(s.findings) > 0 {
		t.Fatalf("a write in order: %v", s.findings)
	}
	post(e, string(e.payload()))
	if len(s.findings) != 1 || s.findings[0].kind != "a write was carried out twice" {
		t.Errorf("the same write again: %v", s.findings)
	}
}

func TestAnAPIServerSeesHowARequestIsFramed(t *testing.T) {
	for name, tc := range map[string]struct {
		text string
		want string // part of the error; "": none
	}{
		"no body":                    {"GET /a HTTP/1.1\r\nHost: a\r\n\r\n", ""},
		"a length":                   {"POST /a HTTP/1.1\r\nContent-Length: 5\r\n\r\nstorm", ""},
		"chunks":                     {"POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nst\r\n3\r\norm\r\n0\r\n\r\n", ""},
		"a bare LF":                  {"GET /a HTTP/1.1\nHost: a\r\n\r\n", "CRLF"},
		"both framings":              {"POST /a HTTP/1.1\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n", "Content-Length"},
		"two lengths":                {"POST /a HTTP/1.1\r\nContent-Length: 5\r\nContent-Length: 5\r\n\r\n", "Content-Length"},
		"a space before the colon":   {"GET /a HTTP/1.1\r\nHost : a\r\n\r\n", "header line"},
		"what is no request":         {"storm\r\n\r\n", "request line"},
		"a chunk beyond its size":    {"POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nstorm\r\n0\r\n\r\n", "after a chunk"},
		"a body that is cut":         {"POST /a HTTP/1.1\r\nContent-Length: 9\r\n\r\nstorm", "unexpected EOF"},
		"a chunked body that is cut": {"POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nstorm\r\n", "unexpected EOF"},
	} {
		m, err := readMessage(bufio.NewReader(strings.NewReader(tc.text)))
		if err == nil {
			_, err = io.ReadAll(m.body)
		}
		if err == nil != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %q", name, err, tc.want)
		}
	}
}

func TestAByteOfAnotherRequestsBodyIsSeen(t *testing.T) {
	l := ledger{seed: 1, entries: map[string]*entry{}}
	e, other := l.add(&entry{length: 100000}), l.add(&entry{length: 100000})
	own := string(e.payload())
	for name, tc := range map[string]struct {
		body  string
		wrong bool
	}{
		"its own":                 {own, false},
		"another's":               {string(other.payload()), true},
		"a part of another's":     {own[:50000] + string(other.payload())[50000:], true},
		"its own, a byte missing": {own[:50000] + own[50001:], true},
	} {
		_, wrong, err := e.check(bufio.NewReaderSize(strings.NewReader(tc.body), 1000+rand.IntN(5000)))
		if err != nil || (wrong != "") != tc.wrong {
			t.Errorf("%s: %q, %v", name, wrong, err)
		}
	}
}
