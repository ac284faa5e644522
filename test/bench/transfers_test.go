//go:build slow

package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestTransfersCheckTheirAnswers(t *testing.T) {
	for wrong, handler := range map[string]http.Handler{
		"":     withToken(originHandler()),
		"401":  originHandler(),
		"EOF":  http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
		"want": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(stampedLog()) }),
	} {
		s := httptest.NewServer(handler)
		times, err := measureTransfers(t.Context(), (&proxy{addr: s.Listener.Addr().String()}).caller())
		s.Close()
		if wrong == "" && len(times) != len(transfers) || wrong != "" && (err == nil || !strings.Contains(err.Error(), wrong)) {
			t.Errorf("times %v and the error %v, want the error %q", times, err, wrong)
		}
	}
}
