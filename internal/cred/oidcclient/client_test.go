package oidcclient

import (
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestAnswersAreBounded(t *testing.T) {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/large":
			_, _ = io.WriteString(w, strings.Repeat(" ", MaxDocument+1))
		case "/full":
			_, _ = io.WriteString(w, strings.Repeat(" ", MaxDocument))
		case "/near":
			http.Redirect(w, r, "/full", http.StatusFound)
		case "/far":
			http.Redirect(w, r, "https://localhost/full", http.StatusFound)
		case "/plain":
			http.Redirect(w, r, "http://"+r.Host+"/full", http.StatusFound)
		default:
			http.Redirect(w, r, "/loop", http.StatusFound)
		}
	}))
	defer s.Close()
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	client := New(roots, time.Minute)
	for path, want := range map[string]string{
		"/full": "", "/near": "", "/large": "too large", "/far": "another host", "/plain": "another host", "/loop": "too often",
	} {
		answer, err := client.Get(s.URL + path)
		if err == nil {
			_, err = io.ReadAll(answer.Body)
			answer.Body.Close()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
	if _, err := New(nil, time.Minute).Get(s.URL + "/full"); err == nil {
		t.Error("a certificate that no authority of the system has signed is accepted")
	}
}
