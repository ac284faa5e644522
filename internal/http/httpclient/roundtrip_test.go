package httpclient_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// roundTripper lets an http.Client send its requests through a Transport.
type roundTripper struct{ *httpclient.Transport }

func (t roundTripper) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.Do(req.Context(), fromHTTP(req))
	if err == nil {
		resp.Request = req
	}
	return resp, err
}

// fromHTTP converts req, as far as Do needs it. The request-target is
// URL.Opaque when that begins with a slash and else URL.RequestURI.
func fromHTTP(req *http.Request) *httpclient.Request {
	r := &httpclient.Request{
		Method:        req.Method,
		Host:          req.Host,
		Header:        req.Header,
		Close:         req.Close,
		ContentLength: req.ContentLength,
	}
	if r.Method == "" {
		r.Method = http.MethodGet
	}
	if u := req.URL; u != nil {
		if r.Host == "" {
			r.Host = u.Host
		}
		r.Target = u.RequestURI()
		if strings.HasPrefix(u.Opaque, "/") && !strings.HasPrefix(u.Opaque, "//") {
			r.Target = u.Opaque
			if u.RawQuery != "" || u.ForceQuery {
				r.Target += "?" + u.RawQuery
			}
		}
	}
	if req.Body != nil && req.Body != http.NoBody {
		r.Body = req.Body
		if r.ContentLength == 0 {
			r.ContentLength = -1
		}
	}
	return r
}

func TestRoundTripper(t *testing.T) {
	s := newServer(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(w, "%s %s %s %s", r.Method, r.RequestURI, r.Host, body)
	})
	client := &http.Client{Transport: roundTripper{s.transport(t)}}
	for name, tc := range map[string]struct {
		method, url string
		opaque      string
		body        io.Reader
		want        string
	}{
		"GET":          {"GET", "/a%2Fb?q=1", "", nil, "GET /a%2Fb?q=1 " + s.addr() + " "},
		"opaque":       {"GET", "/x", "/a//b%2f..", nil, "GET /a//b%2f.. " + s.addr() + " "},
		"known length": {"POST", "/x", "", strings.NewReader("abc"), "POST /x " + s.addr() + " abc"},
		"a pipe":       {"POST", "/x", "", io.MultiReader(strings.NewReader("ab"), strings.NewReader("c")), "POST /x " + s.addr() + " abc"},
	} {
		t.Run(name, func(t *testing.T) {
			req, err := http.NewRequest(tc.method, s.URL+tc.url, tc.body)
			if err != nil {
				t.Fatal(err)
			}
			req.URL.Opaque = tc.opaque
			resp, err := client.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			if got := readAll(t, resp); got != tc.want || resp.Request != req {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
