package hosts

import (
	"fmt"
	"testing"
)

func TestASharedNameHasItsOwnPortOrTheListeners(t *testing.T) {
	for text, want := range map[string]string{
		"K8s.example.org.": "https://k8s.example.org:8443", "k8s:443": "https://k8s:443", "10.0.0.1": "https://10.0.0.1:8443",
		"fd00::1": "https://[fd00::1]:8443", "[fd00::1]:443": "https://[fd00::1]:443",
		"": "<nil>", ".": "<nil>", "k8s/": "<nil>", "k8s#": "<nil>", "https://k8s": "<nil>", "*.example.org": "<nil>", "k8s:0": "<nil>", "a b": "<nil>", "me@k8s": "<nil>", "0.0.0.0": "<nil>",
	} {
		if got := fmt.Sprint(SharedURL(text, "8443")); got != want || (SharedHost(text) == "") != (want == "<nil>") {
			t.Errorf("%q: %s with the host %q, want %s", text, got, SharedHost(text), want)
		}
	}
}
