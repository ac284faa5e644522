package proxy

import (
	"io"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

const podLists = "GET " + podsPath + "?limit=1*"

func answerWith(code int, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		_, _ = io.WriteString(w, body)
	})
}

func TestAWatchThatIsAheadOfItsClusterEndsWithExpired(t *testing.T) {
	restored := answerWith(http.StatusOK, `{"metadata":{"resourceVersion":"100"}}`)
	for name, lists := range map[string][]http.Handler{
		"at once":                        {restored},
		"after a list that has failed":   {answerWith(http.StatusServiceUnavailable, "{}"), restored},
		"with a right for its selection": {answerWith(http.StatusForbidden, "{}"), restored},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStreams(t, 2)
			events := s.watch("&resourceVersion=100&fieldSelector=metadata.name%3Da")
			s.next(events, s.history.Happen("ADDED", "a"))
			first := s.history.Serving()
			s.servers[1-first].Handle(podLists, lists...)
			s.servers[first].Down()
			var event struct {
				Type   string
				Object struct{ Code int }
			}
			if err := events.Decode(&event); err != nil || event.Type != "ERROR" || event.Object.Code != http.StatusGone {
				t.Fatalf("%+v, %v, want an ERROR with 410", event, err)
			}
			if _, err := fakeapi.ReadPodEvent(events); err != io.EOF {
				t.Errorf("%v, want a clean end", err)
			}
			if got := s.resumed(); len(got) != 1 || got[0] != "lost impossible" {
				t.Errorf("resumes: %q", got)
			}
		})
	}
}

func TestAWatchGoesOnForAnIdentityThatMayNotList(t *testing.T) {
	s := newStreams(t, 2)
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	first := s.history.Serving()
	s.servers[1-first].Handle(podLists, answerWith(http.StatusForbidden, "{}"))
	s.servers[first].Down()
	s.servers[1-first].Await(podLists, 1)
	s.next(events, s.history.Happen("ADDED", "b"))
}
