package docs

import (
	"io"
	"net"
	"os"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/test/lab"
)

// front forwards an address to one of the lab's API servers, whose own
// addresses cannot be chosen.
type front struct {
	address string
	server  *lab.Server

	mu       sync.Mutex
	listener net.Listener          // guarded by mu
	conns    map[*net.TCPConn]bool // both ends of each; guarded by mu
}

// kubeconfig returns that of a cluster's administrator, with the address of its first server's front.
func (f *front) kubeconfig(l *lab.Lab) (string, error) {
	direct, err := os.ReadFile(l.Kubeconfig())
	text := strings.Replace(string(direct), f.server.URL(), "https://"+f.address, 1)
	// The certificate does not include these addresses.
	return strings.Replace(text, "    server: ", "    tls-server-name: kubernetes\n    server: ", 1), err
}

// open listens until cut is called.
func (f *front) open() error {
	l, err := net.Listen("tcp", f.address)
	if err != nil {
		return err
	}
	f.mu.Lock()
	f.listener, f.conns = l, map[*net.TCPConn]bool{}
	f.mu.Unlock()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return // cut
			}
			go f.join(c.(*net.TCPConn))
		}
	}()
	return nil
}

// join copies data in both directions until one end closes.
func (f *front) join(near *net.TCPConn) {
	conn, err := net.Dial("tcp", f.server.Address())
	if err != nil {
		near.SetLinger(0)
		near.Close()
		return
	}
	far := conn.(*net.TCPConn)
	f.mu.Lock()
	f.conns[near], f.conns[far] = true, true
	f.mu.Unlock()
	var ways sync.WaitGroup
	for _, way := range [][2]*net.TCPConn{{near, far}, {far, near}} {
		ways.Go(func() {
			io.Copy(way[0], way[1])
			way[0].CloseWrite()
		})
	}
	ways.Wait()
	near.Close()
	far.Close()
	f.mu.Lock()
	delete(f.conns, near)
	delete(f.conns, far)
	f.mu.Unlock()
}

// cut resets all connections and refuses new ones, as the kernel does for a
// killed process.
func (f *front) cut() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.listener == nil {
		return
	}
	f.listener.Close()
	f.listener = nil
	for c := range f.conns {
		c.SetLinger(0)
		c.Close()
	}
}
