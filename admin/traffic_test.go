package admin

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
)

func TestTotalsCountRequestsErrorsAndFailovers(t *testing.T) {
	m := NewMetrics(Build{})
	for i, code := range []int{200, 200, 404, 499, 500, 503, 503} {
		m.Request(RequestLabels{Cluster: strconv.Itoa(i % 2), Verb: "get", Code: code}).Count()
	}
	m.Retry("prod", RetryConnect)
	m.Hedge("prod", HedgeWon)
	m.StreamResumed("prod", ResumeDone, ResumeLost, 0)
	// No API server is left because of these.
	m.Retry("prod", RetryUnauthorized)
	m.Retry("prod", RetryStale)
	m.Hedge("prod", HedgeLost)
	m.StreamResumed("prod", ResumeDone, ResumeReload, 0)
	m.StreamResumed("prod", ResumeFailed, ResumeLost, 0)
	if requests, failed, failovers := m.Totals(); requests != 7 || failed != 3 || failovers != 3 {
		t.Errorf("%d requests, %d errors, %d failovers, want 7, 3 and 3", requests, failed, failovers)
	}
}

func TestTheStatusOfManyClustersIsCompressedOnRequest(t *testing.T) {
	var s Status
	s.Peers = make([]PeerStatus, 3)
	for i := range 300 {
		c := ClusterStatus{Name: fmt.Sprint("cluster-", i)}
		for j := range 3 {
			u := UpstreamStatus{ID: fmt.Sprintf("10.%d.%d.%d:6443", i/256, i%256, j), State: "READY"}
			for k := range latencyPoints - 1 {
				u.Latency = append(u.Latency, float64(latencyBound(40+(i*j+k*k)%11)/100)/10)
			}
			c.Upstreams = append(c.Upstreams, u)
			for p := range s.Peers {
				s.Peers[p].Observations = append(s.Peers[p].Observations, ObservationStatus{Cluster: c.Name, Upstream: u.ID, State: u.State})
			}
		}
		s.Clusters = append(s.Clusters, c)
	}
	get := func(encodings string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/api/v1/status", nil)
		r.Header.Set("Accept-Encoding", encodings)
		(&pages{options: Options{Status: func() Status { return s }}}).status(w, r)
		return w
	}
	plain, packed := get("identity, gzip;q=0"), get("deflate, gzip")
	t.Logf("%d bytes, %d compressed", plain.Body.Len(), packed.Body.Len())
	if plain.Header().Get("Content-Encoding") != "" || packed.Header().Get("Content-Encoding") != "gzip" || packed.Body.Len() > 150_000 {
		t.Fatalf("headers %v and %v, want only the second compressed, to at most 150,000 bytes", plain.Header(), packed.Header())
	}
	reader, err := gzip.NewReader(packed.Body)
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(reader); err != nil || !slices.Equal(body, plain.Body.Bytes()) {
		t.Errorf("the compressed status differs: %v", err)
	}
}
