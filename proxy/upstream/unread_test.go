package upstream

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// What an API server can send of a watch that nobody reads is what kuberelay has to
// keep in memory.
func TestAWatchThatNobodyReadsIsBounded(t *testing.T) {
	sent := make(chan int, 1)
	s := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 2 {
			t.Errorf("the watch came over %s", r.Proto)
		}
		control, event, n := http.NewResponseController(w), make([]byte, 4<<10), 0
		for {
			waitLimit := time.Minute
			if n >= 6<<20 { // from here on, a write may block for good
				waitLimit = time.Second
			}
			err := control.SetWriteDeadline(time.Now().Add(waitLimit))
			if err == nil {
				_, err = w.Write(event)
			}
			if err == nil {
				err = control.Flush()
			}
			if err != nil {
				if !errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("the watch ended with %v", err)
				}
				sent <- n
				return
			}
			n += len(event)
		}
	}))
	s.EnableHTTP2 = true
	s.StartTLS()
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	at, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	u := New(Options{Cluster: "c", ID: at.Host, URL: at, TLS: &tls.Config{RootCAs: roots}, Dial: httpclient.NewDialer().DialContext})
	defer u.Close()
	response, err := u.For(new(auth.Lease)).Watch(t.Context(), &httpclient.Request{Method: http.MethodGet, Target: "/api/v1/pods?watch=1", Host: "u:6443"})
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if n := <-sent; n < 6<<20 || n > 6<<20+44<<10 {
		t.Errorf("%d bytes were sent, want a window of 6 MiB", n)
	}
}
