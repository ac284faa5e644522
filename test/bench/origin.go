package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

const (
	smallPath      = "/api/v1/namespaces/default/configmaps/small"
	smallSize      = 1 << 10
	collectionPath = "/api/v1/configmaps"
	listPath       = collectionPath + "?limit=500"
	listSize       = 1 << 20
	// token is what the kubeconfig carries; the origins insist on it.
	token = "bench-token-0123456789abcdef0123456789abcdef"
	// clientToken identifies the client of a proxy that asks for a token.
	clientToken = "bench-client-fedcba9876543210fedcba9876543210"
	// originName is the name in the origins' certificate.
	originName = "origin.bench"
)

// origins is the process that plays the API servers.
type origins struct {
	pid      int
	stop     func()
	addrs    []string // host:port
	ca       []byte   // PEM
	certFile string   // has the key, too
}

// direct returns the first origin in the place of a proxy.
func (o *origins) direct() *proxy {
	return &proxy{addr: o.addrs[0], pid: o.pid, tls: trusting(o.ca), token: token}
}

// watches returns how many watches all origins are serving.
func (o *origins) watches(ctx context.Context) (int, error) {
	c := o.direct().caller()
	defer c.close()
	count, err := c.fetch(ctx, http.MethodGet, "/watches", nil)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(count))
}

func (o *origins) awaitNoWatch(ctx context.Context) error {
	return await(ctx, func() error {
		n, err := o.watches(ctx)
		if n > 0 {
			return fmt.Errorf("the origins still serve %d watches of clients that are gone", n)
		}
		return err
	})
}

func startOrigins(ctx context.Context, dir string, n int) (*origins, error) {
	certFile := filepath.Join(dir, "origin.pem")
	ca, err := writeCertificate(certFile)
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, os.Args[0], "origin", certFile, strconv.Itoa(n))
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	o := &origins{pid: cmd.Process.Pid, ca: ca, certFile: certFile, stop: func() {
		_ = stdin.Close() // the process ends with its standard input
		_ = cmd.Wait()
	}}
	for lines := bufio.NewScanner(out); len(o.addrs) < n; {
		if !lines.Scan() {
			o.stop()
			return nil, errors.New("the origins did not start")
		}
		o.addrs = append(o.addrs, lines.Text())
	}
	return o, nil
}

// runOrigin serves until its standard input ends, and prints its addresses.
func runOrigin(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: bench origin CERTIFICATE NUMBER")
	}
	cert, err := tls.LoadX509KeyPair(args[0], args[0])
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(args[1])
	if err != nil {
		return err
	}
	server := originServer(cert)
	failed := make(chan error, n+1)
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		go func() { failed <- server.ServeTLS(l, "", "") }()
		fmt.Println(l.Addr())
	}
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		failed <- errors.Join(err, server.Close())
	}()
	if err := <-failed; !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func originServer(cert tls.Certificate) *http.Server {
	return &http.Server{
		Handler:           originHandler(),
		TLSConfig:         &tls.Config{Certificates: []tls.Certificate{cert}},
		ErrorLog:          log.New(io.Discard, "", 0), // proxies that stop break handshakes off
		ReadHeaderTimeout: 30 * time.Second,
		IdleTimeout:       90 * time.Second, // kube-apiserver's, like the window
		HTTP2:             &http.HTTP2Config{MaxReceiveBufferPerStream: 256 << 10},
	}
}

// documents returns the bodies that every kind of origin serves, by path.
func documents() map[string][]byte {
	return map[string][]byte{
		"/readyz":  []byte("ok"),
		"/livez":   []byte("ok"),
		"/version": []byte(`{"major":"1","minor":"37","gitVersion":"v1.37.2"}`),
		"/api/v1/namespaces/kube-system": []byte(
			`{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"kube-system","uid":"0b7ed1d5-6a0c-4f2b-9d0e-6f2f3c3f9a11"}}`),
		smallPath:      object("ConfigMap", smallSize),
		collectionPath: object("ConfigMapList", listSize),
	}
}

// originHandler answers like an API server, with its headers.
func originHandler() http.Handler {
	mux := http.NewServeMux()
	all := documents()
	maps.Copy(all, kubectlDocuments())
	all[steadyPath] = all[smallPath]
	for path, body := range all {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			h := w.Header()
			h.Set("Cache-Control", "no-cache, private")
			h.Set("Content-Type", "application/json")
			h.Set("X-Kubernetes-Pf-Flowschema-Uid", "3c5b9d3e-1fd0-4c77-9d38-5d8f3f6a4b10")
			h.Set("X-Kubernetes-Pf-Prioritylevel-Uid", "77b4bd0c-a1ab-4d7b-9a3f-9b1f0e2f6d52")
			if r.Header.Get("Authorization") != "Bearer "+token {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			if path == steadyPath {
				pause(r.Context(), responseTime)
			}
			_, _ = w.Write(body)
		})
	}
	mux.HandleFunc("/api/v1/namespaces/large/", serveLarge)
	mux.HandleFunc(compressiblePath, serveCompressible)
	mux.HandleFunc(echoPath, serveEcho)
	mux.Handle(execPath, execHandler(terminal.run))
	handleTunnels(mux)
	mux.HandleFunc("GET "+loggingPods+"{name}", serveEndedPod)
	mux.HandleFunc("GET "+loggingPods+"{name}/log", serveLog)
	var watches atomic.Int64
	mux.HandleFunc("GET /watches", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, watches.Load()) })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Audit-Id", cmp.Or(r.Header.Get("Audit-Id"), "6b1a6a3c-0f4b-4f0e-9f0a-0e6e5b1a7c1d"))
		if r.URL.Path == collectionPath && r.URL.Query().Get("watch") != "" {
			watches.Add(1)
			defer watches.Add(-1)
			serveWatch(w, r)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// object is JSON of exactly size bytes.
func object(kind string, size int) []byte {
	head := `{"kind":"` + kind + `","apiVersion":"v1","metadata":{"resourceVersion":"1","annotations":{"data":"`
	const tail = `"}}}`
	b := []byte(head + strings.Repeat("x", size-len(head)-len(tail)) + tail)
	if !json.Valid(b) {
		return nil // the load generator will miss the bytes
	}
	return b
}

// writeCertificate writes a fresh key and its self-signed certificate for
// 127.0.0.1, linkHost and originName, and returns the certificate.
func writeCertificate(file string) ([]byte, error) {
	pair := pki.NewAuthority("bench", pki.Server(originName, "127.0.0.1", linkHost)) // nginx and HAProxy do not compare addresses
	return pair.PEM, os.WriteFile(file, slices.Concat(pair.KeyPEM, pair.PEM), 0o600)
}
