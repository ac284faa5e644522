package accesscontrol

import (
	"errors"
	"net/http"
	"strings"
	"testing"
)

// A 503 promises that nothing was processed.
func TestAMissingCredentialAfterALostResponseIsNoRefusal(t *testing.T) {
	cause := errors.New("the login has ended")
	for maybeProcessed, want := range map[bool]int{false: http.StatusServiceUnavailable, true: http.StatusBadGateway} {
		got := single{}.NoCredential(cause, maybeProcessed).Answer
		if got.Code != want || !strings.Contains(got.Message, cause.Error()) {
			t.Errorf("maybe processed: %t: %d %q, want %d and the cause", maybeProcessed, got.Code, got.Message, want)
		}
	}
}
