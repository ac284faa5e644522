package proxy

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// wantResumes waits until as many resumes were reported as are wanted, and compares them.
func (s *streams) wantResumes(want ...string) {
	s.t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for limit := time.Now().Add(10 * time.Second); len(s.resumed()) < len(want) && time.Now().Before(limit); {
		<-tick.C
	}
	if diff := cmp.Diff(want, s.resumed()); diff != "" {
		s.t.Errorf("resumes (-want +got)\n%s", diff)
	}
}

func TestALossIsCountedOnceAndAsTheClientSawIt(t *testing.T) {
	const event = `{"type":"ADDED","object":{"metadata":{"resourceVersion":"7"}}}` + "\n"
	later := strings.Replace(event, "7", "8", 1)
	expired := answerWith(http.StatusOK, expiredEvent)
	for name, tc := range map[string]struct {
		next       []http.Handler
		more, want string
	}{
		"every server refuses the version": {[]http.Handler{expired}, expiredEvent, "lost impossible"},
		"only the first server refuses":    {[]http.Handler{expired, staysOpen("application/json", later)}, later, "lost resumed"},
		"the next server repeats an event": {[]http.Handler{staysOpen("application/json", event)}, "", "lost impossible"},
		"the watch stays quiet":            {[]http.Handler{staysOpen("application/json", "")}, "", "lost resumed"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStreams(t, 1)
			s.servers[0].Handle(podWatches, append([]http.Handler{staysOpen("application/json", event)}, tc.next...)...)
			events := s.open(podsPath + "?watch=1&resourceVersion=5")
			s.read(events, event)
			s.servers[0].CutConnections()
			s.read(events, tc.more)
			s.wantResumes(tc.want)
		})
	}
}

func TestAStreamThatIsNeverResumedIsCountedWhenItBreaks(t *testing.T) {
	const path = "/apis/metrics.k8s.io/v1beta1/pods"
	s := newStreams(t, 1)
	s.servers[0].Handle("GET "+path, staysOpen("application/json", "{}\n"))
	s.read(s.open(path+"?watch=1"), "{}\n")
	s.servers[0].CutConnections()
	s.wantResumes("lost impossible")
}

// Before Kubernetes 1.34, nothing says from which version a watch of an empty collection runs.
func TestAWatchWithoutAVersionDoesNotBeginAgain(t *testing.T) {
	s := newStreams(t, 1)
	s.servers[0].Handle(podWatches, staysOpen("application/json", ""))
	events := s.open(podsPath + "?watch=1")
	s.servers[0].CutConnections()
	s.wantResumes("lost impossible")
	if asked := len(s.servers[0].Requests(podWatches)); asked != 1 {
		t.Fatalf("the watch was asked for %d times, want once", asked)
	}
	if _, err := io.ReadAll(events); err == nil {
		t.Error("the watch ends cleanly, want it to break off")
	}
}

func TestTheClientsOwnQueryIsSentOnceAndInSpiteOfRetryAfter(t *testing.T) {
	const refusal = `{"type":"ERROR","object":{"code":500}}` + "\n"
	s := newStreams(t, 1)
	s.cluster.Pool.Pause(s.servers[0].Addr, time.Minute)
	s.servers[0].Handle(podWatches, answerWith(http.StatusOK, refusal), answerWith(http.StatusInternalServerError, "{}"))
	got, err := io.ReadAll(s.open(podsPath + "?watch=1"))
	if asked := len(s.servers[0].Requests(podWatches)); string(got) != refusal || err != nil || asked != 2 {
		t.Errorf("%q, %v after %d requests, want the refusal after 2", got, err, asked)
	}
}

func TestAResumeWaitsForRetryAfter(t *testing.T) {
	for name, message := range map[string]string{"of the server": "Too many requests", "of one resource": "storage is (re)initializing"} {
		t.Run(name, func(t *testing.T) {
			s := newStreams(t, 1)
			events := s.watch("&resourceVersion=100")
			s.next(events, s.history.Happen("ADDED", "a"))
			var refused time.Time
			asked := make(chan time.Duration, 1)
			s.servers[0].Handle(podWatches,
				http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					s.mu.Lock()
					refused = time.Now()
					s.mu.Unlock()
					w.Header().Set("Retry-After", "1")
					answerWith(http.StatusTooManyRequests, `{"kind":"Status","message":"`+message+`"}`).ServeHTTP(w, r)
				}),
				http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					s.mu.Lock()
					asked <- time.Since(refused)
					s.mu.Unlock()
					staysOpen("application/json", "").ServeHTTP(w, r)
				}))
			s.servers[0].CutConnections()
			if after := <-asked; after < time.Second { // a busy machine can only make it longer
				t.Errorf("the server is asked again after %v, want at least 1 s", after)
			}
		})
	}
}

func TestAWatchLeavesAFrozenServer(t *testing.T) {
	s := newStreams(t, 2)
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	first := s.history.Serving()
	s.replicas[first].Lag(true)
	missed := s.history.Happen("ADDED", "b")
	if n := s.registry.MoveWatches(t.Context(), flight.AtUpstream(s.cluster, s.servers[first].Addr)); n != 1 {
		t.Fatalf("%d watches move, want 1", n)
	}
	s.next(events, missed)
	s.wantResumes("down resumed")
}

func TestOnlyACustomResourceIsListedAtTheOtherServers(t *testing.T) {
	const path = "/apis/example.org/v1/things"
	s := newStreams(t, 2)
	groups := apigroups.New()
	err := groups.Refresh(t.Context(), func(_ context.Context, path, _ string) ([]byte, int, error) {
		if !strings.HasSuffix(path, "/apiservices") {
			return nil, http.StatusNotFound, nil
		}
		return []byte(`{"kind":"APIServiceList","items":[{"spec":{"group":"example.org","version":"v1"}}]}`), http.StatusOK, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	var ready []ReadyServer
	for _, server := range s.servers {
		s.history.Serve(server, path)
		member, _ := s.cluster.Pool.PickMember(server.Addr, balancer.Request{})
		ready = append(ready, ReadyServer{Upstream: member.Value()})
		member.Report(balancer.Neutral)
		member.Done()
	}
	s.cluster.Groups, s.cluster.ReadyServers = groups, func() []ReadyServer { return ready }

	pods, things := s.watch("&resourceVersion=100"), json.NewDecoder(s.open(path+"?watch=1&resourceVersion=100"))
	event := s.history.Happen("ADDED", "a")
	s.next(pods, event)
	s.next(things, event)
	at, other := s.servers[0], s.servers[1]
	if len(at.Requests("GET "+path+"?watch=*")) == 0 {
		at, other = other, at
	}
	list, watch := other.Await("GET "+path+"?limit=1", 1)[0], at.Requests("GET " + path)[0]
	if got, want := list.Header.Get("Authorization"), watch.Header.Get("Authorization"); got != want || got == "" {
		t.Errorf("the list has the credential %q, want the watch's, %q", got, want)
	}
	for _, server := range []*fakeapi.Server{at, other} {
		if lists := server.Requests(podLists); len(lists) > 0 {
			t.Errorf("pods are listed: %v", lists)
		}
	}
}
