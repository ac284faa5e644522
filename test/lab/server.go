package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// State is the state into which a test has put a server.
type State string

// The states of a server. A server that exited by itself is also Dead.
const (
	Running    State = "running"
	Stopped    State = "stopped"    // frozen with SIGSTOP
	Blackholed State = "blackholed" // running, but all packets are dropped
	Dead       State = "dead"
)

const (
	signalTimeout = 30 * time.Second
	probeTimeout  = 15 * time.Second
	// Repeated, so that no socket is left out of the blackhole.
	cutOffTimeout = 30 * time.Second
)

// Server is one kube-apiserver.
type Server struct {
	// Index is the server's place in Lab.Servers.
	Index int

	*component
	lab  *Lab
	port int // where clients connect
	// relay, when there is one, has port; the process then listens on inner.
	relay *forwarder
	inner int
	doors doors

	// usable: ready since its start, and neither stopped nor blackholed.
	usable atomic.Bool

	mu      sync.Mutex // held while the server's state changes
	stopped bool       // guarded by mu
	black   bool       // guarded by mu
	version string     // guarded by mu
}

func (l *Lab) newServer(i int) (*Server, error) {
	r := l.releases[min(i, len(l.releases)-1)]
	s := &Server{Index: i, lab: l, version: r.version}
	if err := l.ports.takeAll(&s.port, &s.inner); err != nil {
		return nil, err
	}
	s.component = l.component(fmt.Sprintf("kube-apiserver-%d", i), r.apiServer, s.args)
	s.component.onExit = s.doors.down
	hosts := serverHosts
	if l.opts.ExtraServerHosts != nil {
		hosts = slices.Concat(hosts, l.opts.ExtraServerHosts(i))
	}
	_, _, err := l.pki.serving(s.name, hosts...)
	return s, err
}

// useRelay puts a relay at the server's port, before the first start.
func (s *Server) useRelay() {
	s.relay = newForwarder(loopback(s.port), func() (string, error) { return loopback(s.inner), nil })
	s.component.onExit = func() {
		s.relay.down()
		s.doors.down()
	}
}

func (s *Server) args() []string {
	port, l := s.port, s.lab
	if s.relay != nil {
		port = s.inner
	}
	args := []string{
		"--etcd-servers=" + l.etcdURL,
		"--bind-address=127.0.0.1",
		"--advertise-address=127.0.0.1",
		fmt.Sprintf("--secure-port=%d", port),
		// All servers have the same address and differ by port, which the
		// reconcilers do not support: PublishEndpoints writes the endpoints
		// instead.
		"--endpoint-reconciler-type=none",
		"--kubelet-certificate-authority=" + l.CAFile(),
		"--kubelet-client-certificate=" + l.pki.file("kubelet-client.crt"),
		"--kubelet-client-key=" + l.pki.file("kubelet-client.key"),
		"--kubelet-preferred-address-types=InternalIP",
		"--allow-privileged=true",
	}
	if !l.opts.RealNode { // it would wait for a controller that does not exist here
		args = append(args, "--disable-admission-plugins=ServiceAccount")
	}
	args = slices.Concat(args, l.commonServerArgs(s.name), s.auditArgs())
	if l.opts.ExtraAPIServerArgs != nil {
		args = append(args, l.opts.ExtraAPIServerArgs(s.Index)...)
	}
	return args
}

// commonServerArgs returns the flags that an API server has in every topology.
func (l *Lab) commonServerArgs(name string) []string {
	return []string{
		"--tls-cert-file=" + l.pki.file(name+".crt"),
		"--tls-private-key-file=" + l.pki.file(name+".key"),
		"--client-ca-file=" + l.CAFile(),
		"--token-auth-file=" + l.pki.file("tokens.csv"),
		"--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file=" + l.pki.file("service-account.pub"),
		"--service-account-signing-key-file=" + l.pki.file("service-account.key"),
		"--service-cluster-ip-range=10.96.0.0/16",
		"--authorization-mode=RBAC",
	}
}

// startServers starts all servers at once and waits until all are ready.
func (l *Lab) startServers(ctx context.Context) error {
	var versions []string
	for _, r := range l.releases {
		versions = append(versions, r.version)
	}
	l.logf("starting %d API servers (%s)…", len(l.Servers), strings.Join(versions, ", "))
	cause := errors.New("relays were requested")
	if !l.opts.Relay {
		cause = canCutOff(l.etcd.pid())
	}
	if cause != nil {
		l.logf("API servers are behind relays of the lab: %v", cause)
		for _, s := range l.Servers {
			s.useRelay()
		}
	}
	if err := l.gateway.up(); err != nil {
		return err
	}
	errs := make([]error, len(l.Servers))
	var wg sync.WaitGroup
	for i, s := range l.Servers {
		wg.Go(func() { errs[i] = s.Start(ctx) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// URL is the server's URL, https://127.0.0.1:PORT.
func (s *Server) URL() string { return "https://" + s.Address() }

// Address is the server's host:port. It is the same after a restart.
func (s *Server) Address() string { return loopback(s.port) }

// Version returns the server's gitVersion, such as v1.33.4.
func (s *Server) Version() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.version
}

// AtLeast reports whether the server runs Kubernetes 1.minor or newer.
func (s *Server) AtLeast(minor int) bool {
	var own int
	_, err := fmt.Sscanf(s.Version(), "v1.%d", &own)
	return err == nil && own >= minor
}

// PID returns the server's process ID, or 0 if it is not running.
func (s *Server) PID() int { return s.pid() }

// State returns the server's state.
func (s *Server) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stateLocked()
}

func (s *Server) stateLocked() State {
	switch {
	case s.pid() == 0:
		return Dead
	case s.black:
		return Blackholed
	case s.stopped:
		return Stopped
	}
	return Running
}

// Start starts the server on its port and waits for /readyz. It fails if the
// server is running. It ends a blackhole.
func (s *Server) Start(ctx context.Context) error {
	if err := s.launch(); err != nil {
		return err
	}
	return s.WaitReady(ctx)
}

func (s *Server) launch() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pid() != 0 {
		return fmt.Errorf("start %s: it is running as process %d", s.name, s.pid())
	}
	s.stopped, s.black = false, false
	s.usable.Store(false)
	if s.relay != nil {
		if err := errors.Join(s.relay.heal(), s.relay.up()); err != nil {
			return err
		}
	}
	if err := s.doors.up(); err != nil {
		return err
	}
	return s.component.start()
}

// WaitReady waits until the server's /readyz answers 200.
func (s *Server) WaitReady(ctx context.Context) error {
	err := s.until(ctx, s.name+" to be ready", func(ctx context.Context) error {
		return probe(ctx, s.lab.prober, s.URL()+"/readyz")
	})
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.usable.Store(s.stateLocked() == Running)
	}
	return err
}

// Restart stops the server with SIGTERM if it is running, and starts it again.
func (s *Server) Restart(ctx context.Context) error {
	if err := s.Term(ctx); err != nil {
		return err
	}
	return s.Start(ctx)
}

// RestartAs is like Restart, with another version of Kubernetes from then on. If the
// version cannot be obtained, the server stays as it is.
func (s *Server) RestartAs(ctx context.Context, version string) error {
	r, err := findRelease(ctx, version, s.lab.log)
	if err != nil {
		return err
	}
	if err := s.Term(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	s.version = r.version
	s.setProgram(r.apiServer)
	s.mu.Unlock()
	return s.Start(ctx)
}

// Kill kills the server like kill -9 and waits until it has exited: its
// connections are reset, and new ones are refused.
func (s *Server) Kill() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pid() == 0 {
		return fmt.Errorf("kill %s: it is not running", s.name)
	}
	s.component.kill()
	s.lab.leave(s)
	return nil
}

// Term sends SIGTERM, upon which the server finishes its requests, and waits
// until the process has exited. It does nothing if the server is dead.
func (s *Server) Term(ctx context.Context) error {
	if s.State() == Stopped {
		if err := s.Cont(); err != nil {
			return err
		}
	}
	s.lab.leave(s)
	return s.terminate(ctx)
}

// Stop freezes the server with SIGSTOP and waits until that has taken effect:
// its connections stay open, the kernel accepts new ones, and nothing responds.
func (s *Server) Stop() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), signalTimeout)
	defer cancel()
	if err := s.freeze(ctx); err != nil {
		return err
	}
	s.stopped = true
	s.lab.leave(s)
	return nil
}

// Cont resumes the server after Stop.
func (s *Server) Cont() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.thaw(); err != nil {
		return err
	}
	s.stopped = false
	s.usable.Store(!s.black)
	return nil
}

// Blackhole drops all packets between the server and its clients, in both
// directions, on open connections and for new ones: no FIN, no RST, no ACK. The
// server itself keeps running and reaches etcd and kubelets.
func (s *Server) Blackhole() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	pid := s.pid()
	if pid == 0 {
		return fmt.Errorf("blackhole %s: it is not running", s.name)
	}
	ctx, cancel := context.WithTimeout(context.Background(), cutOffTimeout)
	defer cancel()
	var err error
	if s.relay != nil {
		err = s.relay.blackhole()
	} else {
		err = cutOff(ctx, pid, s.port)
	}
	if err = errors.Join(err, s.doors.blackhole()); err != nil {
		return fmt.Errorf("blackhole %s: %w", s.name, err)
	}
	s.black = true
	s.lab.leave(s)
	return nil
}

// Heal ends a blackhole. Data that was sent in the meantime arrives when TCP
// retransmits it, which can take about as long as the blackhole lasted.
func (s *Server) Heal() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	if pid := s.pid(); s.relay != nil {
		err = s.relay.heal()
	} else if pid != 0 {
		err = reconnect(pid, s.port)
	}
	if err = errors.Join(err, s.doors.heal()); err != nil {
		return fmt.Errorf("heal %s: %w", s.name, err)
	}
	s.black = false
	s.usable.Store(!s.stopped)
	return nil
}
