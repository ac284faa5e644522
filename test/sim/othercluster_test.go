//go:build slow

package sim

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"time"
)

// otherAddress is where the second cluster's own kubeconfig leads.
const otherAddress = "10.2.0.1"

// otherCluster is a second cluster, for which no client's request is meant. It accepts every
// credential, so that only kuberelay can keep a request away from it.
type otherCluster struct {
	*world

	mu      sync.Mutex
	servers []*http.Server // guarded by mu
}

// serve starts an API server of the second cluster. With a nil authority, it speaks plain HTTP.
func (o *otherCluster) serve(h *host, by *authorityOf) {
	s := &http.Server{Handler: o, ErrorLog: log.New(io.Discard, "", 0), ReadHeaderTimeout: time.Minute, ConnContext: withWire}
	var l net.Listener = h
	if by != nil {
		l = tls.NewListener(l, by.server())
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.servers = append(o.servers, s)
	o.work.Go(func() { _ = s.Serve(l) })
}

func (o *otherCluster) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range o.servers {
		_ = s.Close()
	}
}

// ServeHTTP implements [http.Handler].
func (o *otherCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	id := r.Header.Get(requestHeader)
	if id == "" {
		serveProbe(w, r, "other", true)
		return
	}
	if l := wireOf(r).link; l.host.address.IP.String() == otherAddress && !l.from.ofOtherCluster {
		o.judgeOneCluster(l, r, id)
	} else {
		o.judgeProvedAddress(l, r, id)
	}
	reply(w, http.StatusInternalServerError, status("InternalError", http.StatusInternalServerError, id))
}
