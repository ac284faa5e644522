package admin

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

func TestTheMetricsAddressTellsAnUnknownHostOnlyTheStatusCode(t *testing.T) {
	options := func(o *Options) {
		o.Names = func() []string { return []string{"K8s.example.org"} }
		o.Ready = func() error { return errors.New("the-cause") }
		o.Moving = o.Ready
		o.ClusterReady = func(name string) error {
			if name == "prod" {
				return nil
			}
			return &NotFoundError{Kind: "cluster", Name: name, Have: []string{"the-cause"}}
		}
	}
	s := newServer(t, func(o *Options) { options(o); o.MetricsOnly = true })
	for _, c := range []struct {
		path           string
		known, unknown int
	}{
		{"/readyz?cluster=prod", 200, 200},
		{"/readyz?cluster=other", 404, 404},
		{"/readyz", 503, 503},
		{"/healthz", 503, 503},
		{"/metrics", 200, 421},
	} {
		if r := ask(s, "GET", c.path, "Host", "k8s.example.org:9802"); r.StatusCode != c.known || c.known != 200 && !strings.Contains(bodyOf(t, r), "the-cause") {
			t.Errorf("%s for a known name: %d, want %d with details", c.path, r.StatusCode, c.known)
		}
		if r := ask(s, "GET", c.path, "Host", "balancer.example.org"); r.StatusCode != c.unknown || strings.Contains(bodyOf(t, r), "the-cause") {
			t.Errorf("%s for an unknown name: %d, want %d without details", c.path, r.StatusCode, c.unknown)
		}
		if r := ask(newServer(t, options), "GET", c.path, "Host", "balancer.example.org"); r.StatusCode != 421 {
			t.Errorf("%s at the admin address: %d", c.path, r.StatusCode)
		}
	}
}

func TestOnlyTheMetricsAddressAcceptsAPROXYHeader(t *testing.T) {
	for metricsOnly, want := range map[bool]int{true: 200, false: 400} {
		s := newServer(t, func(o *Options) { o.MetricsOnly = metricsOnly })
		if err := s.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer s.Shutdown(t.Context())
		conn, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		io.WriteString(conn, "PROXY TCP4 192.0.2.7 10.0.0.1 1234 443\r\nGET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n")
		if r, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || r.StatusCode != want {
			t.Errorf("metrics only %v: %v, %v", metricsOnly, r, err)
		}
		if open := s.Connections().Open; metricsOnly && open != 1 {
			t.Errorf("%d connections count towards the limit, want 1", open)
		}
	}
}
