//go:build slow && !race

package sim

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"sync/atomic"
	"testing/synctest"
	"time"
)

// streamServer replaces one of the stage's API servers with one that can have a [streamFault].
type streamServer struct {
	*apiServer
	incident *streamIncident

	fault    atomic.Pointer[streamFault] // never nil
	brokenAt atomic.Int64                // the resource version at which the fault began
	streams  atomic.Int64                // open watches and logs
	affected atomic.Bool                 // a fault has stalled or interrupted a response
	closed   atomic.Int64                // connections that have ended
}

func newStreamServer(in *streamIncident, replaced *apiServer) *streamServer {
	synctest.Wait() // until the replaced server has begun to accept connections
	_ = replaced.http.Close()
	s := &streamServer{apiServer: replaced, incident: in}
	s.fault.Store(&streamFault{})
	s.listen()
	return s
}

// listen starts a new HTTP server at the address. An earlier one keeps its connections.
func (s *streamServer) listen() {
	s.host = s.net.listen(s.name, s.host.address.IP.String(), s.host.address.Port)
	config := authority().server()
	config.NextProtos = []string{"h2", "http/1.1"}
	listener := tls.NewListener(s.host, config)
	server := &http.Server{Handler: s, ErrorLog: log.New(io.Discard, "", 0), ConnState: s.countClosed}
	s.http = server
	s.work.Go(func() { _ = server.Serve(listener) })
}

func (s *streamServer) countClosed(_ net.Conn, state http.ConnState) {
	if state == http.StateClosed {
		s.closed.Add(1)
	}
}

// losesConnection returns a func that reports whether a connection has ended since this call.
func (s *streamServer) losesConnection() func() bool {
	before := s.closed.Load()
	return func() bool { return s.closed.Load() > before }
}

// fail begins a fault. Its result reports, before the repair, whether the fault has had its effects.
func (s *streamServer) fail(f *streamFault) (happened func() bool) {
	s.brokenAt.Store(int64(s.incident.version()))
	s.fault.Store(f)
	if f.begin != nil {
		return f.begin(s)
	}
	return func() bool {
		if s.incident.hitsOpenResponse() && !s.affected.Load() {
			return false
		}
		ready := s.incident.client.getDirectly(s, "/readyz")
		serves := s.incident.client.getDirectly(s, stageObject.target)
		return ready == (f.failedCheck == "") && serves == (f.code == 0 && !f.hangs)
	}
}

func (s *streamServer) repair() {
	f := s.fault.Swap(&streamFault{})
	if f.repair != nil {
		f.repair(s)
	}
}

func (s *streamServer) kill() func() bool {
	happened := s.losesConnection()
	s.net.crash(s.host, true)
	_ = s.host.Close()
	return happened
}

func (s *streamServer) freeze() func() bool {
	s.net.freeze(s.host, true)
	return func() bool { return !s.incident.client.getDirectly(s, "/livez") }
}

func (s *streamServer) thaw() { s.net.freeze(s.host, false) }

// goAway sends GOAWAY on every connection, and accepts new ones.
func (s *streamServer) goAway() func() bool {
	happened := s.losesConnection()
	old := s.http
	s.listen()
	s.work.Go(func() { _ = old.Shutdown(s.incident.ctx) })
	return happened
}

// shutDown closes the port, sends GOAWAY, and serves open requests for a grace period, like kube-apiserver.
func (s *streamServer) shutDown() func() bool {
	happened := s.losesConnection()
	old := s.http
	s.work.Go(func() {
		grace, cancel := context.WithTimeout(s.incident.ctx, 7*time.Second)
		defer cancel()
		_ = old.Shutdown(grace)
		_ = old.Close()
	})
	return happened
}

func (s *streamServer) drain() func() bool {
	s.setDraining(true)
	return func() bool { return s.incident.statusOf(s).Draining }
}

func (s *streamServer) undrain() { s.setDraining(false) }

func (s *streamServer) setDraining(on bool) {
	err := s.incident.front.running().Drain(cluster, s.host.address.String(), on)
	if err != nil {
		s.incident.t.Fatal(err)
	}
}

// cacheVersion returns the resource version of the server's watch cache.
func (s *streamServer) cacheVersion() int {
	if s.fault.Load().stalls >= stallsCache {
		return int(s.brokenAt.Load())
	}
	return s.incident.version()
}
