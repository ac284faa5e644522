//go:build slow

package proxy_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/proxy"
)

func TestAFullListenerSaysHowManyItServesAndWhenToComeBack(t *testing.T) {
	w := httptest.NewRecorder()
	proxy.AnswerFull(w, 4096)
	if w.Code != 503 || w.Header().Get("Retry-After") != "1" || !strings.Contains(w.Body.String(), "4096") || !strings.Contains(w.Body.String(), `"kind":"Status"`) {
		t.Errorf("answer %d %v %s", w.Code, w.Header(), w.Body)
	}
}
