package frontend

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

const (
	balancer, stranger = "127.0.0.5", "127.0.0.6"
	header             = "PROXY TCP4 192.0.2.7 10.0.0.1 1234 443\r\n"
)

// behindBalancer starts a listener with TLS, whose answers say who has called.
func behindBalancer(t *testing.T) (*front, *tls.Config) {
	testenv.NeedAddress(t, balancer)
	c := listener("127.0.0.1:0", config.Shared)
	c.ProxyProtocol = &config.ProxyProtocol{From: []string{"10.0.0.0/8", balancer + "/32"}}
	a := pki.NewAuthority("test")
	certFile, keyFile, err := a.Issue("listener", pki.Server("127.0.0.1")).Write(t.TempDir(), "tls")
	if err != nil {
		t.Fatal(err)
	}
	c.TLS = &config.ListenerTLS{CertFile: certFile, KeyFile: keyFile}
	f := start(t, c)
	s := f.service(c)
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		fmt.Fprintf(w, "from %s, local %t, uid %t", host, PeerOf(r).Loopback, PeerOf(r).UIDKnown)
	})
	if err := f.Update(s); err != nil {
		t.Fatal(err)
	}
	return f, &tls.Config{RootCAs: a.Pool(), ServerName: "127.0.0.1"}
}

// dialFrom connects from an address, and sends a text.
func (f *front) dialFrom(source, text string) net.Conn {
	c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}).Dial("tcp", f.Addr().String())
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(time.Minute))
	io.WriteString(c, text)
	return c
}

// answerOn returns the answer to a request; "" if the connection is closed instead.
func answerOn(c net.Conn, settings *tls.Config) string {
	secure := tls.Client(c, settings)
	io.WriteString(secure, "GET / HTTP/1.0\r\n\r\n")
	text, _ := io.ReadAll(secure)
	_, body, _ := strings.Cut(string(text), "\r\n\r\n")
	return body
}

func (f *front) wantRefusedHeaders(want uint64) {
	f.t.Helper()
	f.Close()
	if err := f.Shutdown(f.ctx); err != nil {
		f.t.Fatal(err)
	}
	logged := f.logs.FilterMessageSnippet("proxyProtocol.from").Len()
	if open, refused := f.Connections(); refused["proxy_protocol"] != want || (logged == 0) != (want == 0) || open != 0 {
		f.t.Errorf("%d open, refused %v, %d lines in the log, want %d refused", open, refused, logged, want)
	}
}

func TestOnlyALoadBalancerNamesTheCaller(t *testing.T) {
	for name, c := range map[string]struct{ from, header, want string }{
		"a header from the balancer":    {balancer, header, "from 192.0.2.7, local false, uid false"},
		"a caller on this machine":      {balancer, "PROXY TCP4 127.0.0.9 10.0.0.1 1234 443\r\n", "from 127.0.0.9, local true, uid false"},
		"the balancer's own connection": {balancer, "PROXY UNKNOWN\r\n", "from " + balancer + ", local true, uid false"},
		"none from another address":     {stranger, "", "from " + stranger + ", local true, uid true"},
		"a header from another address": {stranger, header, ""},
		"version 2 from there":          {stranger, "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00", ""},
		"none from the balancer":        {balancer, "", ""},
		"a plain request from it":       {balancer, "GET /api HTTP/1.1\r\n\r\n", ""},
		"a caller's header after its":   {balancer, header + header, ""},
		"an oversized header":           {balancer, "\r\n\r\n\x00\r\nQUIT\n\x21\x11\xff\xff", ""},
	} {
		t.Run(name, func(t *testing.T) {
			f, settings := behindBalancer(t)
			if got := answerOn(f.dialFrom(c.from, c.header), settings); got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
			f.wantRefusedHeaders(map[bool]uint64{true: 1}[c.want == ""])
		})
	}
}

func TestASlowHeaderHoldsUpNobodyAndIsCut(t *testing.T) {
	f, settings := behindBalancer(t)
	slow := f.dialFrom(balancer, header[:20])
	if answerOn(f.dialFrom(balancer, header), settings) == "" {
		t.Error("the next caller gets no answer")
	}
	f.limiter.SetLimit(1) // leaves room for one header
	for _, c := range []net.Conn{f.dialFrom(balancer, ""), slow} {
		if n, err := c.Read(make([]byte, 1)); n != 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read %d bytes, %v, want the end", n, err)
		}
	}
	f.wantRefusedHeaders(2)
}

func TestHealthChecksAndTheSelfTestNeedNoHeader(t *testing.T) {
	f, _ := behindBalancer(t)
	f.dialFrom(balancer, "").Close()
	if answer, _ := io.ReadAll(f.dialFrom(balancer, listen.SelfTest)); !strings.HasPrefix(string(answer), "HTTP/1.") {
		t.Errorf("the self-test gets %q", answer)
	}
	f.wantRefusedHeaders(0)
}

func TestAPanicWhileReadingAHeaderClosesOnlyItsConnection(t *testing.T) {
	f, settings := behindBalancer(t)
	planted := plant.At(t, "PROXY header")
	if _, err := f.dialFrom(balancer, header).Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("%v, want the end of the connection", err)
	}
	planted.Await()
	if answerOn(f.dialFrom(balancer, header), settings) == "" {
		t.Error("the next caller gets no answer")
	}
}
