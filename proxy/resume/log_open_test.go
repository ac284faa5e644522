package resume_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestALogHasTheSameBytesOnEveryKindOfNode(t *testing.T) {
	t.Parallel()
	const (
		banner = "starting"
		paid   = "2026-03-04T10:15:00.481516234Z paid"
		late   = "2026-03-04T10:15:02.271828182Z refunded"
	)
	for kind, stamp := range map[string]func(string) string{
		"a kubelet":    func(kubelets string) string { return kubelets },
		"no stamps":    func(string) string { return "" },
		"another form": func(string) string { return "2026-03-04 10:15:01.5 +0000 UTC " },
		"no date":      func(string) string { return "[1772619301] " },
	} {
		for _, tc := range []struct {
			query  string
			before []string
			want   string
		}{
			{"", []string{paid}, paid + "\n" + late + "\n"},
			{"", []string{banner}, banner + "\n" + late + "\n"},
			{"", nil, late + "\n"},
			{"&tailLines=1", []string{banner, paid}, paid + "\n" + late + "\n"},
			{"&tailLines=1", nil, late + "\n"},
			{"&tailLines=0", []string{banner}, late + "\n"},
			{"&tailLines=0", nil, late + "\n"},
			{"&sinceSeconds=7200", []string{paid}, paid + "\n" + late + "\n"},
			{"&sinceTime=1999-01-01T00:00:00Z", nil, late + "\n"},
			{"&limitBytes=4", []string{paid}, "2026"},
		} {
			testnet.Run(t, fmt.Sprint(kind, tc.query, tc.before), func(t *testing.T) {
				n, s := newNode(t)
				n.stamp = stamp
				n.change(func(l *life) { l.write(tc.before...) })
				log := s.Open(podLog + "?follow=true" + tc.query)
				time.Sleep(time.Minute)
				n.change(func(l *life) { l.write(late); l.ended = true })
				if got, err := io.ReadAll(log); err != nil || string(got) != tc.want {
					t.Errorf("the client got %q, %v, want %q", got, err, tc.want)
				}
			})
		}
	}
}

func TestTheHeadOfALogTakesNoExtraRoundTrip(t *testing.T) {
	t.Parallel()
	for query, wantRequests := range map[string]int{"": 2, "&tailLines=5": 2, "&timestamps=true": 1} {
		testnet.Run(t, query, func(t *testing.T) {
			n, s := newNode(t)
			n.change(func(l *life) { l.write("a") })
			s.Servers[0].Handle("GET "+podLog, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				time.Sleep(time.Second)
				n.serveLog(w, r)
			}))
			began := time.Now()
			_, err := s.Open(podLog + "?follow=true" + query).Read(make([]byte, 1))
			took, requests := time.Since(began), len(s.Servers[0].Requests(podLog))
			if err != nil || took >= 2*time.Second || requests != wantRequests {
				t.Errorf("the first byte came after %v and %d requests, want %d: %v", took, requests, wantRequests, err)
			}
		})
	}
}

func TestALogWhoseHeadCannotBeReadCountsAsAKubelets(t *testing.T) {
	t.Parallel()
	for name, head := range map[string]http.Handler{
		"an error":    fakeapi.Kubelet500(),
		"no response": http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }),
	} {
		testnet.Run(t, name, func(t *testing.T) {
			n, s := newNode(t)
			n.change(func(l *life) { l.write("a") })
			s.Servers[0].Handle("GET "+podLog+"?limitBytes=*", head)
			began := time.Now()
			log := s.Open(podLog + "?follow=true")
			s.Read(log, "a\n")
			if took := time.Since(began); took > 1100*time.Millisecond {
				t.Errorf("the first line came after %v", took)
			}
			n.withoutKubelet(func(l *life) { l.write("b") })
			s.Read(log, "b\n")
			if asked := len(s.Servers[0].Requests(podLog + "?limitBytes=*")); asked != 1 {
				t.Errorf("the head was requested %d times, want 1", asked)
			}
		})
	}
}

func TestALogIsRequestedBeforeItsHead(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		n, s := newNode(t)
		n.change(func(l *life) { l.write("a") })
		var mu sync.Mutex
		arrived := map[bool]time.Time{} // by whether the request follows the log
		s.Servers[0].Handle("GET "+podLog, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			arrived[r.URL.Query().Has("follow")] = time.Now()
			mu.Unlock()
			time.Sleep(time.Second)
			n.serveLog(w, r)
		}))
		s.Read(s.Open(podLog+"?follow=true"), "a\n")
		mu.Lock()
		defer mu.Unlock()
		if later := arrived[false].Sub(arrived[true]); later <= 0 || later > 50*time.Millisecond {
			t.Errorf("the head was requested %v after the log", later)
		}
	})
}

func TestALogThatIsRefusedAtOnceCostsNoHead(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle("GET "+podLog, fakeapi.Text(http.StatusForbidden, ""))
		resp, err := s.Client.Get(s.URL + podLog + "?follow=true")
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		time.Sleep(time.Second)
		if asked := len(s.Servers[0].Requests(podLog)); resp.StatusCode != http.StatusForbidden || asked != 1 {
			t.Errorf("HTTP %d after %d requests", resp.StatusCode, asked)
		}
	})
}

func TestAThrottledHeadPausesNoUpstream(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		n, s := newNode(t)
		n.change(func(l *life) { l.write("a") })
		s.Servers[0].Handle("GET "+podLog+"?limitBytes=*", throttled())
		s.Read(s.Open(podLog+"?follow=true"), "a\n")
		if s.Cluster.Pool.PausedFor(s.Servers[0].Addr, nil) {
			t.Error("the upstream is paused")
		}
	})
}

func TestAVirtualNodeThatFollowsOnlyNewLinesLosesNone(t *testing.T) {
	t.Parallel()
	for name, stamp := range map[string]func(string) string{
		"no stamps":    func(string) string { return "" },
		"another form": func(kubelets string) string { return "[" + kubelets[17:19] + "] " },
	} {
		testnet.Run(t, name, func(t *testing.T) {
			n, s := newNode(t)
			n.stamp = stamp
			n.change(func(l *life) { l.write("old") })
			s.Servers[0].Handle("GET "+podLog+"?follow=*", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				r.URL.RawQuery += "&tailLines=0"
				n.serveLog(w, r)
			}))
			log := s.Open(podLog + "?follow=true")
			for _, line := range []string{"one", "two"} {
				time.Sleep(time.Second)
				n.change(func(l *life) { l.write(line); l.ended = line == "two" })
			}
			want := stamp("2000-01-01T00:00:02") + "one\n" + stamp("2000-01-01T00:00:04") + "two\n"
			if got, err := io.ReadAll(log); err != nil || string(got) != want {
				t.Errorf("the client got %q, %v", got, err)
			}
		})
	}
}

func TestAVirtualNodesEmptyLogKeepsAnEarlyFirstLine(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		n, s := newNode(t)
		n.stamp = func(string) string { return "12:00 " }
		log := s.Open(podLog + "?follow=true&tailLines=0")
		time.Sleep(time.Second)
		n.change(func(l *life) { l.write("one"); l.ended = true })
		if got, err := io.ReadAll(log); err != nil || string(got) != "one\n" {
			t.Errorf("the client got %q, %v", got, err)
		}
	})
}

func TestAKubeletsLogCostsOneHead(t *testing.T) {
	t.Parallel()
	for _, query := range []string{"", "&tailLines=0", "&tailLines=1", "&sinceSeconds=7200"} {
		testnet.Run(t, query, func(t *testing.T) {
			n, s := newNode(t)
			n.change(func(l *life) { l.write("a", "b") })
			log := s.Open(podLog + "?follow=true" + query)
			time.Sleep(time.Second)
			n.change(func(l *life) { l.write("c"); l.ended = true })
			_, err := io.ReadAll(log)
			heads := slices.DeleteFunc(s.Servers[0].Requests(podLog), func(r fakeapi.Request) bool {
				return !strings.Contains(r.Target, "limitBytes")
			})
			if err != nil || len(heads) != 1 {
				t.Errorf("%d heads, %v", len(heads), err)
			}
		})
	}
}
