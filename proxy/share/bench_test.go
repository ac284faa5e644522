package share

import (
	"context"
	"io"
	"net/http"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// free is an API server whose watches cost nothing.
type free struct{ io.Closer }

func (free) Watch(context.Context, *httpclient.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: free{io.NopCloser(nil)}}, nil
}

func (free) Read(p []byte) (int, error) { return len(p), nil }
func (free) Ready() bool                { return false }
func (free) OnReady(f func())           { f() }

const benchQuery = "watch=1&resourceVersion=100&timeoutSeconds=600"

func sit(b *testing.B, hub *Hub, w *stream.Watch, path string, via Transport) *Seat {
	s, r := NewSeat(w), &httpclient.Request{Target: path + "?" + benchQuery, Header: http.Header{}}
	s.Take(hub, r.Target, r.Header, auth.TLSIdentity{})
	if _, _, err := s.Open(b.Context(), r, via); err != nil {
		b.Fatal(err)
	}
	return s
}

func heap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// BenchmarkIdle reports the memory that this package holds for a watch.
func BenchmarkIdle(b *testing.B) {
	const watches = 2000
	w := stream.NewWatch(benchQuery, "", time.Now())
	for topics, via := range map[int]Transport{watches: free{}, 1: newServer()} {
		b.Run("topics="+strconv.Itoa(topics), func(b *testing.B) {
			for b.Loop() {
				var hub Hub
				seats, before := make([]*Seat, watches), heap()
				for i := range seats {
					seats[i] = sit(b, &hub, w, strconv.Itoa(i%topics), via)
				}
				b.ReportMetric((heap()-before)/watches, "B/watch")
				for _, s := range seats {
					s.Leave()
				}
			}
		})
	}
}

// BenchmarkEventWithoutATwin is what this package adds to each event of such a watch.
func BenchmarkEventWithoutATwin(b *testing.B) {
	s := sit(b, new(Hub), stream.NewWatch(benchQuery, "", time.Now()), "/pods", free{})
	defer s.Leave()
	b.ReportAllocs()
	for b.Loop() {
		s.body.Ready()
		s.body.OnReady(func() {})
		s.body.Ready()
		_, _ = s.body.Read(nil)
		s.body.Ready()
	}
}
