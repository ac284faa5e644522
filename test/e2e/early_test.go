package e2e

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// TestEveryBodyGetsTheAnswerThatCameBeforeItsEnd posts large bodies as a user
// who may not create what they contain. The API server refuses each request
// before it has read the body, so that the response arrives while the body is
// still being sent. Half of the clients read no response before they have
// written everything, like Python's client and most scripts. The same requests
// are sent to kubectl proxy, for comparison.
func TestEveryBodyGetsTheAnswerThatCameBeforeItsEnd(t *testing.T) {
	alice := people(t, "alice")[0]
	serve := startServe(t, setup{clients: []string{alice.client("all")}})
	proxy := startRelay(t, "--kubeconfig="+cluster.UserKubeconfig("alice", 0))
	proxy.awaitAllReady(serverIDs(), waitLimit)
	reference := startKubectlProxy(t, cluster.UserKubeconfig("alice", 0))

	var all sync.WaitGroup
	for _, target := range []struct {
		name, address, token string
		tls                  *tls.Config
		log                  *launch.Output
	}{
		{name: "kuberelay proxy", address: strings.TrimPrefix(proxy.URL, "http://"), log: proxy.log},
		{name: "kuberelay serve", address: strings.TrimPrefix(serve.team, "https://"), token: alice.token, tls: cluster.TLSConfig(), log: serve.log},
		{name: "kubectl proxy", address: reference},
	} {
		for framing, chunked := range map[string]bool{"chunked": true, "Content-Length": false} {
			u := &uploads{address: target.address, token: target.token, tls: target.tls, chunked: chunked}
			all.Go(func() {
				u.run(8, max(loadTime(t), 5*time.Second))
				t.Logf("%s, %s: %v", target.name, framing, u.results)
				if target.log == nil {
					return
				}
				if u.results["403"] == 0 || len(u.results) != 1 {
					t.Errorf("%s, %s: want nothing but 403, got %v", target.name, framing, u.results)
				}
				if strings.Contains(target.log.String(), "panic") {
					t.Errorf("%s has panicked", target.name)
				}
			})
		}
	}
	all.Wait()
}

// startKubectlProxy starts a kubectl proxy that runs until the test ends, and
// returns its address.
func startKubectlProxy(t *testing.T, kubeconfig string) string {
	t.Helper()
	cmd := exec.Command(kubectlPath, "proxy", "--port=0", "--kubeconfig="+kubeconfig)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	check(t, err)
	return strings.TrimSpace(strings.TrimPrefix(line, "Starting to serve on "))
}

// uploads are clients that post one body after another, over connections that
// they reuse for as long as the server allows.
type uploads struct {
	address, token string
	tls            *tls.Config // nil: plain HTTP
	chunked        bool

	mu      sync.Mutex
	results map[string]int // number of responses by status, or errors by kind
}

func (u *uploads) run(clients int, duration time.Duration) {
	u.results = map[string]int{}
	end := time.Now().Add(duration)
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			for more := true; more; more = time.Now().Before(end) {
				if err := u.connection(end, i%2 == 0); err != nil {
					u.count(kindOf(err))
				}
			}
		})
	}
	all.Wait()
}

func (u *uploads) count(result string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.results[result]++
}

// kindOf returns an error's text without addresses.
func kindOf(err error) string {
	if errno := syscall.Errno(0); errors.As(err, &errno) {
		return errno.Error()
	}
	return err.Error()
}

// connection posts until end, or until the server closes the connection.
func (u *uploads) connection(end time.Time, writeFirst bool) error {
	c, err := net.Dial("tcp", u.address)
	if err != nil {
		return err
	}
	if u.tls != nil {
		config := u.tls.Clone()
		config.Certificates = nil
		config.ServerName = "127.0.0.1"
		c = tls.Client(c, config)
	}
	defer c.Close()
	answers := bufio.NewReader(c)
	for more := true; more; more = time.Now().Before(end) {
		if err := c.SetDeadline(time.Now().Add(waitLimit)); err != nil {
			return err
		}
		written := make(chan error, 1)
		go func() { written <- u.post(c) }()
		if writeFirst {
			if err := <-written; err != nil {
				return fmt.Errorf("write: %w", err)
			}
		}
		answer, err := http.ReadResponse(answers, nil)
		if err != nil {
			return fmt.Errorf("read: %w", err)
		}
		if _, err := io.Copy(io.Discard, answer.Body); err != nil {
			return fmt.Errorf("read: %w", err)
		}
		u.count(fmt.Sprint(answer.StatusCode))
		if answer.Close { // a client that has read the response need not write the rest
			return nil
		}
		if !writeFirst {
			if err := <-written; err != nil {
				return fmt.Errorf("write: %w", err)
			}
		}
	}
	return nil
}

// post writes one request, sometimes slowly.
func (u *uploads) post(c net.Conn) error {
	size := []int{20_000, 100_000, 300_000, 600_000, 900_000}[rand.N(5)]
	framing := fmt.Sprintf("Content-Length: %d", size)
	if u.chunked {
		framing = "Transfer-Encoding: chunked"
	}
	authorization := ""
	if u.token != "" {
		authorization = "Authorization: Bearer " + u.token + "\r\n"
	}
	w := bufio.NewWriterSize(c, 4096)
	fmt.Fprintf(w, "POST /api/v1/nodes HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\n%s%s\r\n\r\n", u.address, authorization, framing)
	pause := time.NewTicker(time.Duration(1+rand.N(4000)) * time.Microsecond)
	defer pause.Stop()
	for slow := rand.N(2) == 0; size > 0; {
		n := min(size, []int{1000, 16384, 65536}[rand.N(3)])
		size -= n
		if u.chunked {
			fmt.Fprintf(w, "%x\r\n", n)
		}
		_, _ = w.Write(filler[:n])
		if u.chunked {
			_, _ = w.WriteString("\r\n")
		}
		if slow {
			<-pause.C
		}
	}
	if u.chunked {
		_, _ = w.WriteString("0\r\n\r\n")
	}
	return w.Flush() // its error is the first one
}

var filler = []byte(strings.Repeat("a", 1<<16))
