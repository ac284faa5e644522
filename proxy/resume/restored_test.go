package resume_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestAWatchThatIsAheadOfItsClusterEndsWithExpired(t *testing.T) {
	t.Parallel()
	restored := testdaemon.AnswerWith(http.StatusOK, `{"metadata":{"resourceVersion":"100"}}`)
	for name, lists := range map[string][]http.Handler{
		"at once":                        {restored},
		"after a list that has failed":   {testdaemon.AnswerWith(http.StatusServiceUnavailable, "{}"), restored},
		"with a right for its selection": {testdaemon.AnswerWith(http.StatusForbidden, "{}"), restored},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			s := testdaemon.NewStreams(t, 2)
			events := s.Watch("&resourceVersion=100&fieldSelector=metadata.name%3Da")
			s.Next(events, s.History.Happen("ADDED", "a"))
			first := s.History.Serving()
			s.Servers[1-first].Handle(testdaemon.PodLists, lists...)
			s.Servers[first].Down()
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
			if got := s.Resumed(); len(got) != 1 || got[0] != "lost impossible" {
				t.Errorf("resumes: %q", got)
			}
		})
	}
}
