package resume_test

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// TestDrainEndsWatchesAtAFrame stops the daemon while one watch waits between
// two events and another is in the middle of one. Their group may have an API server
// of its own: their bytes pass as they come.
func TestDrainEndsWatchesAtAFrame(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1), testdaemon.EndingStreams)
		between := r.Servers[0].Watch("/apis/metrics.k8s.io/v1/between", nil)
		inside := r.Servers[0].Watch("/apis/metrics.k8s.io/v1/inside", nil)
		_, a := r.Watch(t.Context(), "/apis/metrics.k8s.io/v1/between?watch=true")
		_, b := r.Watch(t.Context(), "/apis/metrics.k8s.io/v1/inside?watch=true")
		between.Await(1)
		inside.Await(1)
		between.Raw([]byte("{\"type\":\"ADDED\"}\n"))
		inside.Raw([]byte("{\"type\":"))
		if line, err := a.ReadString('\n'); err != nil {
			t.Fatalf("%q %v", line, err)
		}
		half := make([]byte, len("{\"type\":"))
		if _, err := io.ReadFull(b, half); err != nil {
			t.Fatal(err)
		}

		stopped := make(chan error, 1)
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			stopped <- r.Daemon.Stop(ctx)
		}()
		if rest, err := io.ReadAll(a); err != nil || len(rest) != 0 {
			t.Errorf("the waiting watch ends with %q, %v: want a clean end", rest, err)
		}
		for ended := false; !ended; { // the stop may reach this watch a frame later than the other
			inside.Raw([]byte("\"ADDED\"}\n{\"type\":"))
			rest, err := b.ReadString('\n')
			if err == nil {
				_, err = io.ReadFull(b, half)
			}
			if ended = err == io.EOF; rest != "\"ADDED\"}\n" || err != nil && !ended {
				t.Fatalf("the watch inside a frame ends with %q, %v: want the frame's rest and a clean end", rest, err)
			}
		}
		if err := <-stopped; err != nil {
			t.Errorf("stop: %v", err)
		}
	})
}

// TestDrainBreaksLogsOff stops the daemon under `kubectl logs -f`: a clean end
// would pass for the end of the log.
func TestDrainBreaksLogsOff(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		chunks := make(chan string, 1)
		defer close(chunks)
		r.Handle("GET /api/v1/namespaces/x/pods/p/log", fakeapi.Chunks(chunks))
		r.Servers[0].HandleLogHead("/api/v1/namespaces/x/pods/p/log")
		_, log := r.Watch(t.Context(), "/api/v1/namespaces/x/pods/p/log?follow=true")
		chunks <- "2026-01-01T00:00:00.000000000Z a line\n"
		if line, err := log.ReadString('\n'); err != nil || line != "a line\n" {
			t.Fatalf("%q %v", line, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if err := r.Daemon.Stop(ctx); err != nil {
			t.Errorf("stop: %v", err)
		}
		if rest, err := io.ReadAll(log); err == nil || len(rest) != 0 {
			t.Errorf("the log ends with %q, %v: want it broken off", rest, err)
		}
	})
}

// TestDrainLetsShortRequestsFinish stops the daemon while a request is being
// answered.
func TestDrainLetsShortRequestsFinish(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		release := make(chan struct{})
		r.Handle("GET /api/v1/pods", fakeapi.Until(release, fakeapi.Text(200, "finished")))
		answered := make(chan testdaemon.Reply, 1)
		go func() { answered <- r.Do("GET", "/api/v1/pods", "") }()
		r.Servers[0].Await("GET /api/v1/pods", 1)
		stopped := make(chan error, 1)
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
			defer cancel()
			stopped <- r.Daemon.Stop(ctx)
		}()
		r.Await("the listener is closed", func() bool { return r.Do("GET", "/version", "").Err != nil })
		close(release)
		if got := <-answered; got.Err != nil || got.Body != "finished" {
			t.Errorf("answer %+v, want it finished", got)
		}
		if err := <-stopped; err != nil {
			t.Errorf("stop: %v", err)
		}
	})
}

// TestAWatchThatBeginsLateLeavesADrainedServer has its API server be drained before it has
// accepted the watch.
func TestAWatchThatBeginsLateLeavesADrainedServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		const path = "/api/v1/pods"
		release := make(chan struct{})
		r.Handle("GET "+path, fakeapi.Until(release, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusOK)
			_ = http.NewResponseController(w).Flush()
			<-q.Context().Done()
		})))
		bound := r.Bound()
		go func() {
			if resp, err := r.Client.Get(r.URL + path + "?watch=true&resourceVersion=1"); err == nil {
				defer resp.Body.Close()
				<-t.Context().Done()
			}
		}()
		r.Servers[bound].Await("GET "+path, 1)
		if err := r.Daemon.Drain("test", r.Servers[bound].Addr, true); err != nil {
			t.Fatal(err)
		}
		close(release)
		r.Await("the drained server to be left", func() bool { return r.State(bound).Streams == 0 && r.State(1-bound).Streams == 1 })
	})
}
