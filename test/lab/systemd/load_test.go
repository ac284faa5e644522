package systemd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/loadgen"
)

// load is the load of clients outside a host: reads, every other one over a new
// connection, and watches that are reopened when they end.
type load struct {
	t    *testing.T
	base string
	kept *http.Client // reuses connections
	new  *http.Client // opens a connection for each request

	reads *loadgen.Reads // set by during

	mu       sync.Mutex
	began    int           // watches that received a response
	clean    int           // watches that ended cleanly
	shortest time.Duration // of the clean watches
	cut      []string      // errors of the other watches
	watching int           // now
}

func newLoad(t *testing.T, address string) *load {
	t.Helper()
	ca, err := os.ReadFile(cluster.CAFile())
	must(t, err)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return bridge.dial(ctx, "tcp4", address)
		},
		TLSClientConfig:     &tls.Config{RootCAs: pool},
		MaxIdleConnsPerHost: 100,
	}
	single := transport.Clone()
	single.DisableKeepAlives = true
	t.Cleanup(transport.CloseIdleConnections)
	return &load{t: t, base: "https://" + net.JoinHostPort(address, "8443"), kept: &http.Client{Transport: transport}, new: &http.Client{Transport: single}}
}

func (l *load) get(ctx context.Context, client *http.Client, path string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, l.base+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+clientToken)
	return client.Do(request)
}

// during sends reads and watches to the host while f runs, and for a second
// before and after it.
func (l *load) during(readsPerSecond, watches int, f func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	for range watches {
		work.Go(func() { l.watch(ctx) })
	}
	l.await("all watches to have begun", func() bool { return l.watching == watches })
	paths := []string{"/api/v1/namespaces/default", "/api/v1/pods?resourceVersion=0", "/apis/apps/v1/deployments?resourceVersion=0", "/version"}
	clients := []*http.Client{l.new, l.kept}
	l.reads = loadgen.StartReads(readsPerSecond, func(i int) (*http.Response, error) { return l.read(clients[i%2], paths[i/2%len(paths)]) })
	l.await("a second of reads", func() bool { return l.reads.Result().Succeeded >= readsPerSecond })
	f()
	before := l.reads.Result().Succeeded
	l.await("another second of reads", func() bool { return l.reads.Result().Succeeded >= before+readsPerSecond })
	l.await("all watches to be back", func() bool { return l.watching == watches })
	l.mu.Lock() // from now on, the test itself ends them
	ended, cut := l.clean, slices.Clone(l.cut)
	l.mu.Unlock()
	cancel()
	l.reads.Stop()
	work.Wait()
	l.clean, l.cut = ended, cut
}

func (l *load) await(what string, done func() bool) {
	l.t.Helper()
	deadline := time.Now().Add(time.Minute)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for range tick.C {
		l.mu.Lock()
		ok := done()
		l.mu.Unlock()
		if ok {
			return
		}
		if time.Now().After(deadline) {
			l.t.Errorf("waited a minute for %s", what)
			return
		}
	}
}

// read is like get, with a time limit.
func (l *load) read(client *http.Client, path string) (*http.Response, error) {
	return l.get(context.Background(), &http.Client{Transport: client.Transport, Timeout: 30 * time.Second}, path)
}

// watch reopens its watch whenever it ends, as client-go does.
func (l *load) watch(ctx context.Context) {
	for ctx.Err() == nil {
		response, err := l.get(ctx, l.new, "/api/v1/namespaces/default/configmaps?watch=true")
		if err != nil || response.StatusCode != http.StatusOK {
			if err == nil {
				err = fmt.Errorf("%s", response.Status)
				response.Body.Close()
			}
			if ctx.Err() == nil {
				l.mu.Lock()
				l.cut = append(l.cut, "begin: "+err.Error())
				l.mu.Unlock()
			}
			continue
		}
		began := time.Now()
		l.mu.Lock()
		l.began++
		l.watching++
		l.mu.Unlock()
		_, err = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		l.mu.Lock()
		l.watching--
		if err == nil {
			l.clean++
			if lasted := time.Since(began); l.shortest == 0 || lasted < l.shortest {
				l.shortest = lasted
			}
		} else {
			l.cut = append(l.cut, err.Error())
		}
		l.mu.Unlock()
	}
}

// check compares the results with what the documentation promises, and logs
// them.
func (l *load) check(watches int) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	reads := l.reads.Result()
	if failed := reads.Failures; len(failed) > 0 {
		l.t.Errorf("%v: %q", reads, failed[:min(len(failed), 3)])
	}
	if len(l.cut) > 0 || l.clean != watches {
		// Some watches may have been reopened on a process that was about to
		// exit.
		l.t.Errorf("%d watches ended cleanly, the shortest after %v, and %d otherwise (%q), want %d and 0", l.clean, l.shortest, len(l.cut), l.cut[:min(len(l.cut), 3)], watches)
	}
	l.t.Logf("%v; %d watches ended cleanly, %d did not, all came back", reads, l.clean, len(l.cut))
}

// insist sends requests while f runs, each over a new connection, whatever the
// responses are.
func (l *load) insist(f func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	for range 20 {
		clients.Go(func() {
			tick := time.NewTicker(10 * time.Millisecond)
			defer tick.Stop()
			for ctx.Err() == nil {
				if response, err := l.get(ctx, l.new, "/version"); err == nil {
					response.Body.Close()
				}
				<-tick.C
			}
		})
	}
	f()
}
