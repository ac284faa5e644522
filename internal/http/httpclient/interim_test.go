package httpclient_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// respondAfterInterim sends the interim response and the IDs that the query names. Like httputil.ReverseProxy in
// an API server, it clears the headers after the interim response.
func respondAfterInterim(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if code, err := strconv.Atoi(query.Get("code")); err == nil {
		w.Header()[idHeader] = query["interim"]
		w.WriteHeader(code)
		clear(w.Header())
	}
	w.Header()[idHeader] = query["final"]
}

func TestAnInterimResponseIdentifiesTheFinalOne(t *testing.T) {
	for protocol, send := range map[string]func(*httpclient.Transport, *httpclient.Request) (*http.Response, error){
		"HTTP/1.1": func(tr *httpclient.Transport, r *httpclient.Request) (*http.Response, error) {
			return tr.Do(t.Context(), r)
		},
		"HTTP/2": func(tr *httpclient.Transport, r *httpclient.Request) (*http.Response, error) {
			return tr.Do(t.Context(), r)
		},
		"a watch": func(tr *httpclient.Transport, r *httpclient.Request) (*http.Response, error) {
			return tr.Watch(t.Context(), r)
		},
	} {
		http2 := protocol != "HTTP/1.1"
		tr := newServer(t, respondAfterInterim, func(s *httptest.Server) { s.EnableHTTP2 = http2 }).transport(t, func(o *httpclient.Options) {
			o.HTTP2 = http2
			o.HealthData = func() silence.HealthData { return silence.HealthData{Prompt: time.Minute} }
		})
		for query, want := range map[string]struct {
			err      error
			interims int
		}{
			"code=103&interim=own":             {nil, 1},
			"code=100&interim=own":             {nil, 0},
			"code=103&final=own":               {nil, 1},
			"code=103&interim=other&final=own": {nil, 0},
			"code=103&interim=other":           {httpclient.ErrMismatched, 0},
			"code=103&interim=own&final=other": {httpclient.ErrMismatched, 1},
			"code=103":                         {httpclient.ErrMismatched, 1},
		} {
			first, err := tr.Watch(t.Context(), shareable("GET", "/?final=first", "first"))
			if err != nil || first.ProtoMajor == 2 != http2 {
				t.Fatalf("%s: %v, %v", protocol, first, err)
			}
			readAll(t, first)
			interims := 0
			r := shareable("GET", "/?"+query, "own")
			r.Interim = func(int, http.Header) { interims++ }
			resp, err := send(tr, r)
			if !errors.Is(err, want.err) || interims != want.interims {
				t.Errorf("%s, %s: %v after %d interim responses, want %+v", protocol, query, err, interims, want)
			}
			if err != nil {
				continue
			}
			readAll(t, resp)
			if id := resp.Header.Get(idHeader); id != "own" || resp.ProtoMajor == 2 != http2 {
				t.Errorf("%s, %s: the final response has the ID %q, over %s", protocol, query, id, resp.Proto)
			}
		}
	}
}

func TestAConnectionIsNotReusedAfterAnErrorThatOnlyItsInterimResponseIdentifies(t *testing.T) {
	for code, reused := range map[int]bool{http.StatusOK: true, http.StatusRequestTimeout: false} {
		tr := newServer(t, func(w http.ResponseWriter, r *http.Request) {
			respondAfterInterim(w, r)
			w.Header().Set("Peer", r.RemoteAddr)
			w.WriteHeader(code)
		}).transport(t)
		var peers []string
		for _, id := range []string{"first", "second"} {
			resp, err := tr.Do(t.Context(), shareable("GET", "/?code=103&interim="+id, id))
			if err != nil {
				t.Fatal(err)
			}
			peers = append(peers, resp.Header.Get("Peer"))
			readAll(t, resp)
		}
		if (peers[0] == peers[1]) != reused {
			t.Errorf("after a %d, the requests came from %q", code, peers)
		}
	}
}
