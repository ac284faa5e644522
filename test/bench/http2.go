package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// The candidates whose clients speak HTTP/2.
const (
	multiplexed  = "serve-http2"
	haproxyHTTP2 = "haproxy-http2"
	bare         = "net/http" // no proxy, but a handler that answers from memory: the least that serve could cost
)

var (
	getsOverHTTP2  = workload{path: smallPath, connections: 16, streams: 4, size: smallSize}
	listsOverHTTP2 = workload{path: listPath, connections: 8, streams: 1, size: listSize}
)

func http2Parts() []part {
	beside := func(p part, goal float64, others ...string) part {
		cpu := p.figures[0]
		p.proxies, p.published = []string{multiplexed, haproxyHTTP2, bare}, []string{cpu}
		p.limits = []limit{{cpu, multiplexed, over, haproxyHTTP2, goal, recorded}, {cpu, bare, over, haproxyHTTP2, unlimited, unlimited}}
		for _, name := range others {
			p.proxies, p.limits = append(p.proxies, name), append(p.limits, limit{cpu, multiplexed, over, name, unlimited, unlimited})
		}
		return p
	}
	return []part{
		beside(part{
			name: "http2-get", title: "serve over HTTP/2", drawn: "serve, HTTP/2: small GET",
			measure: getsOverHTTP2.measure, figures: requestFigures,
		}, 2),
		beside(part{
			name: "http2-get-h2load", title: "with h2load and nginx", drawn: "the same, with h2load",
			client: h2load, measure: getsOverHTTP2.measureWithH2load, figures: h2loadFigures,
		}, 2, haproxyHTTP2+multiplexing),
		beside(part{
			name: "http2-list", title: "list through serve", drawn: "serve, HTTP/2: list of 1 MiB",
			measure: listsOverHTTP2.measure, figures: requestFigures,
		}, 1),
		beside(part{
			name: "http2-list-h2load", title: "with h2load and nginx",
			client: h2load, measure: listsOverHTTP2.measureWithH2load, figures: h2loadFigures,
		}, 1),
		beside(part{
			name: "http2-events", title: "events through serve", drawn: "serve, HTTP/2: event",
			measure: busy.measureEvents, figures: []string{eventCPU},
		}, 1),
	}
}

// startBare starts the candidate without a proxy.
func (e environment) startBare(ctx context.Context) (*proxy, error) {
	addr, err := launch.FreeAddress("127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p, err := startProxy(ctx, "", addr, exec.CommandContext(ctx, os.Args[0], "bare", e.origin.certFile, addr))
	if err == nil {
		p.tls, p.token, p.http2 = trusting(e.origin.ca), token, true
	}
	return p, err
}

// runBare is an origin in a process of its own. It serves until ctx ends.
func runBare(ctx context.Context, args []string) error {
	if len(args) != 2 {
		return errors.New("usage: bench bare CERTIFICATE ADDRESS")
	}
	cert, err := tls.LoadX509KeyPair(args[0], args[0])
	if err != nil {
		return err
	}
	server := originServer(cert)
	server.Addr = args[1]
	context.AfterFunc(ctx, func() { _ = server.Close() })
	if err := server.ListenAndServeTLS("", ""); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// clientGo returns an exchange over one connection of client-go, for any number of goroutines.
func clientGo(address, certFile, bearer string, w workload) (exchange func() error, _ error) {
	c, err := rest.HTTPClientFor(&rest.Config{
		BearerToken: bearer, UserAgent: agent,
		CAFile: certFile, ServerName: originName,
		Dial: new(net.Dialer).DialContext, // with a dialer of its own, it shares no connection
	})
	if err != nil {
		return nil, err
	}
	return func() error { return w.getOverHTTP2(c, "https://"+address) }, nil
}

// getOverHTTP2 sends one request, and checks the response.
func (w workload) getOverHTTP2(c *http.Client, server string) error {
	r, err := http.NewRequest(http.MethodGet, server+w.path, nil)
	if err != nil {
		return err
	}
	r.Header.Set("Accept", "application/json")
	resp, err := c.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	n, err := io.Copy(io.Discard, resp.Body)
	if err == nil && (resp.ProtoMajor != 2 || resp.StatusCode != http.StatusOK || n != int64(w.size)) {
		err = fmt.Errorf("%s %d with %d bytes, want HTTP/2.0 200 with %d", resp.Proto, resp.StatusCode, n, w.size)
	}
	return err
}
