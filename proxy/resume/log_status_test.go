package resume_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/resume"
)

// throttled responds as a host does to a client above its rate limit.
func throttled() http.Handler {
	return fakeapi.Respond(http.StatusTooManyRequests, "{}", "Retry-After", "1")
}

func TestOnlyThePodIsPolledWhileItsStatusLags(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		n, s := newNode(t)
		n.change(func(l *life) { l.write("a"); l.ended, n.stale = true, true })
		defer time.AfterFunc(time.Second, func() { n.change(func(*life) { n.stale = false }) }).Stop()
		got, err := io.ReadAll(s.Open(podLog + "?follow=true"))
		checks := len(s.Servers[0].Requests(podLog+"?follow=*")) - 1
		reads := len(s.Servers[0].Requests(strings.TrimSuffix(podLog, "/log")))
		if err != nil || string(got) != "a\n" || checks != 2 || reads > 4 {
			t.Errorf("the client got %q, %v after %d checks and %d reads of the pod", got, err, checks, reads)
		}
	})
}

func TestAThrottledClientsLogEndsAtOnce(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		n, s := newNode(t)
		n.change(func(l *life) { l.write("a"); l.ended = true })
		pod := strings.TrimSuffix(podLog, "/log")
		s.Servers[0].Handle("GET "+pod, throttled())
		began := time.Now()
		got, err := io.ReadAll(s.Open(podLog + "?follow=true"))
		took, reads := time.Since(began), len(s.Servers[0].Requests(pod))
		if err != nil || string(got) != "a\n" || took > 10*time.Millisecond || reads != 1 {
			t.Errorf("the client got %q, %v after %v and %d reads of the pod", got, err, took, reads)
		}
		if s.Cluster.Pool.PausedFor(s.Servers[0].Addr, nil) {
			t.Error("the upstream is paused")
		}
	})
}

// While the status says "running", a node that is gone looks the same as a second loss of the kubelet.
func TestThePodsStatusDecidesIfTheNodeGoesAwayDuringTheWait(t *testing.T) {
	t.Parallel()
	for name, reported := range map[string]bool{"the node has reported the end": true, "the status stays running": false} {
		testnet.Run(t, name, func(t *testing.T) {
			n, s := newNode(t)
			n.change(func(l *life) { l.write("a"); l.ended, n.stale = true, true })
			defer time.AfterFunc(100*time.Millisecond, func() { n.change(func(*life) { n.down = true }) }).Stop()
			defer time.AfterFunc(time.Second, func() { n.change(func(*life) { n.stale = !reported }) }).Stop()
			most := 5*time.Second + resume.ResumeWindow
			if reported {
				most = 1100 * time.Millisecond
			}
			began := time.Now()
			got, err := io.ReadAll(s.Open(podLog + "?follow=true"))
			if took := time.Since(began); (err == nil) != reported || string(got) != "a\n" || took > most {
				t.Errorf("the client got %q, %v after %v", got, err, took)
			}
		})
	}
}

func TestALogWithoutALineEndsIfItsContainerRestartsDuringTheWait(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		n, s := newNode(t)
		log := s.Open(podLog + "?follow=true")
		n.change(func(l *life) { l.ended, n.stale = true, true })
		defer time.AfterFunc(time.Second, func() { n.change(func(*life) { n.restart() }) }).Stop()
		if got, err := io.ReadAll(log); err != nil || len(got) > 0 {
			t.Errorf("the client got %q, %v", got, err)
		}
	})
}
