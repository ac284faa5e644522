package runfiles

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// The command's kubeconfig also has the user's other contexts. If they were missing, a script would
// continue in the current context after kubectl config use-context has failed. They point at a separate
// port that refuses every request; a separate path would not do, because some clients drop the path of a
// server's URL.

var otherContextsGuard = guard.At("other contexts")

// contextPath is followed by a context's index in the URL of its server.
const contextPath = "/contexts/"

// refuseContexts starts the server of the other contexts, and returns its address.
func (d *Directory) refuseContexts(others []string) (address string, err error) {
	pair, err := textfile.KeyPair(d.CertFile, d.KeyFile)
	if err != nil {
		return "", err
	}
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", net.JoinHostPort(loopback, "0"))
	if err != nil {
		return "", err
	}
	server := &http.Server{
		Handler: otherContextsGuard.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			d.refuseContext(w, r, others)
		})),
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       time.Minute,
		ErrorLog:          log.New(io.Discard, "", 0), // the terminal is the command's
	}
	d.refuser = server
	secure := tls.NewListener(otherContextsGuard.Listener(l), &tls.Config{
		Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12,
	})
	otherContextsGuard.GoIn(&d.refusing, func() { _ = server.Serve(secure) }) // until Remove
	return l.Addr().String(), nil
}

// refuseContext rejects a request. It names the contexts only if the request has the token, so that other
// local users cannot learn them.
func (d *Directory) refuseContext(w http.ResponseWriter, r *http.Request, others []string) {
	text := "kuberelay run serves only the context that it was started with: for another one, use kuberelay run --context=NAME"
	index, rest, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, contextPath), "/")
	if i, err := strconv.Atoi(index); err == nil && i >= 0 && i < len(others) && d.hasToken(r) {
		text = fmt.Sprintf("kuberelay run serves only the context %q: for this one, use kuberelay run --context=%s",
			d.context, others[i])
		r.URL.Path = "/" + rest // so that a discovery request is recognized
	}
	localreply.Forbidden("Context", text).To(r).Write(w, localreply.NewAuditID())
}

func (d *Directory) hasToken(r *http.Request) bool {
	return subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+d.token)) == 1
}
