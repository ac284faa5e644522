package message

import "testing"

func TestAdviceFollowsItsProblem(t *testing.T) {
	for advice, want := range map[string]string{"": "it has expired", "renew it": "it has expired; renew it"} {
		if got := (&AdviceError{Problem: "it has expired", Advice: advice}).Error(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
