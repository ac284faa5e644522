package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"
)

// The header fields that all load generators send.
const (
	accept    = "Accept: application/json"
	agent     = "kubectl/v1.37.2 (linux/amd64) bench"
	userAgent = "User-Agent: " + agent
)

// sender has at most one request in flight.
type sender struct {
	exchange  func() error         // sends a request, and checks its response
	nextPause func() time.Duration // the time to wait before a request; nil: none

	latencies []time.Duration
	errors    int64
	first     error
}

// client is one keep-alive connection of the load generator. It parses only as
// much of a response as is needed to check it.
type client struct {
	conn    net.Conn
	in      *bufio.Reader
	request []byte
	size    int // of a right response's body
}

// runLoad is the load generator. It prints two JSON values: "begin" when the
// warm-up is over, and a load when the time is. If a response never comes, the harness ends it.
func runLoad(args []string) error {
	fs := flag.NewFlagSet("load", flag.ContinueOnError)
	address := fs.String("address", "", "host:port of the proxy")
	certificate := fs.String("certificate", "", "`file` with the server's certificate: use TLS, and send -token")
	bearer := fs.String("token", "", "bearer token")
	var w workload
	fs.StringVar(&w.path, "path", "/", "request-target")
	fs.IntVar(&w.size, "size", 0, "bytes in a response's body")
	fs.IntVar(&w.upload, "upload", 0, "bytes in the body of a PUT; 0: send a GET")
	fs.IntVar(&w.connections, "connections", 1, "connections")
	fs.IntVar(&w.streams, "streams", 0, "requests at once on each connection of client-go; 0: use HTTP/1.1")
	fs.DurationVar(&w.pause, "pause", 0, "mean time between a response and the next request")
	warmUp := fs.Duration("warm-up", 0, "time before counting begins")
	duration := fs.Duration("duration", time.Second, "time of counting")
	if err := fs.Parse(args); err != nil {
		return err
	}
	var senders []*sender
	for range w.connections {
		exchange, err := w.connect(*address, *certificate, *bearer)
		if err != nil {
			return err
		}
		for range max(w.streams, 1) {
			senders = append(senders, &sender{exchange: exchange, nextPause: pauses(w.pause, len(senders))})
		}
	}
	if err := prime(senders); err != nil {
		return err
	}
	begin := time.Now().Add(*warmUp)
	end := begin.Add(*duration)
	out := json.NewEncoder(os.Stdout)
	announced := make(chan error, 1)
	timer := time.AfterFunc(*warmUp, func() { announced <- out.Encode("begin") })
	defer timer.Stop()

	var wg sync.WaitGroup
	for _, c := range senders {
		wg.Go(func() { c.work(begin, end) })
	}
	wg.Wait()
	if err := <-announced; err != nil {
		return err
	}
	return out.Encode(sum(senders, time.Since(begin)))
}

// connect returns the exchange of a new connection, which lasts as long as the process.
func (w workload) connect(address, certFile, bearer string) (exchange func() error, _ error) {
	if w.streams > 0 {
		return clientGo(address, certFile, bearer, w)
	}
	c, err := dialClient(address, w.path, w.size)
	if err == nil && certFile != "" {
		err = c.secure(certFile, bearer)
	}
	if err == nil && w.upload > 0 {
		headers := c.request[len("GET") : len(c.request)-len("\r\n")]
		c.request = fmt.Appendf(nil, "PUT%sContent-Length: %d\r\n\r\n%s", headers, w.upload, object("ConfigMap", w.upload))
	}
	return c.exchange, err
}

// prime gets each sender one answer, so that the proxy's handshakes with the origins are
// over before the warm-up, however long they take.
func prime(senders []*sender) error {
	errs := make([]error, len(senders))
	var wg sync.WaitGroup
	for i, c := range senders {
		wg.Go(func() { errs[i] = c.exchange() })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

func dialClient(address, path string, size int) (*client, error) {
	conn, err := net.DialTimeout("tcp", address, 5*time.Second)
	if err != nil {
		return nil, err
	}
	request := "GET " + path + " HTTP/1.1\r\nHost: " + address +
		"\r\n" + accept + "\r\n" + userAgent + "\r\n\r\n"
	return &client{conn: conn, in: bufio.NewReaderSize(conn, 64<<10), request: []byte(request), size: size}, nil
}

// secure makes the client use TLS and send a token.
func (c *client) secure(certFile, bearer string) error {
	ca, err := os.ReadFile(certFile)
	if err != nil {
		return err
	}
	c.conn = tls.Client(c.conn, trusting(ca))
	c.in.Reset(c.conn)
	c.request = append(bytes.TrimSuffix(c.request, []byte("\r\n")), "Authorization: Bearer "+bearer+"\r\n\r\n"...)
	return nil
}

// work sends one request after the other. A request counts when its response
// ends between begin and end. An error ends the sender's work.
func (c *sender) work(begin, end time.Time) {
	for {
		if c.nextPause != nil {
			pause(context.Background(), c.nextPause())
		}
		start := time.Now()
		if start.After(end) {
			return
		}
		if err := c.exchange(); err != nil {
			c.errors++
			c.first = err
			return
		}
		if now := time.Now(); now.After(begin) {
			c.latencies = append(c.latencies, now.Sub(start))
		}
	}
}

func (c *client) exchange() error {
	if _, err := c.conn.Write(c.request); err != nil {
		return err
	}
	line, err := c.line()
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(line, []byte("HTTP/1.1 200 ")) {
		return fmt.Errorf("status line %q", line)
	}
	length, chunked := -1, false
	for {
		line, err := c.line()
		if err != nil {
			return err
		}
		if len(line) == 0 {
			break
		}
		name, value, _ := bytes.Cut(line, []byte(": "))
		switch {
		case bytes.EqualFold(name, []byte("Content-Length")):
			if length, err = strconv.Atoi(string(value)); err != nil {
				return err
			}
		case bytes.EqualFold(name, []byte("Transfer-Encoding")):
			chunked = string(value) == "chunked"
		}
	}
	switch {
	case chunked:
		length, err = c.skipChunks()
	case length < 0:
		err = errors.New("a response without length")
	default:
		_, err = c.in.Discard(length)
	}
	if err == nil && length != c.size {
		err = fmt.Errorf("a body of %d bytes, want %d", length, c.size)
	}
	return err
}

func (c *client) skipChunks() (total int, err error) {
	for {
		line, err := c.line()
		if err != nil {
			return total, err
		}
		n, err := strconv.ParseUint(string(line), 16, 31)
		if err != nil {
			return total, err
		}
		total += int(n)
		if _, err := c.in.Discard(int(n)); err != nil {
			return total, err
		}
		if line, err = c.line(); err != nil {
			return total, err
		}
		if len(line) != 0 {
			return total, fmt.Errorf("a chunk ends with %q", line)
		}
		if n == 0 {
			return total, nil
		}
	}
}

// line returns the next line without its CRLF, valid until the next read.
func (c *client) line() ([]byte, error) {
	line, err := c.in.ReadSlice('\n')
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return bytes.TrimSuffix(line, []byte("\r\n")), err
}

// sum merges what the senders saw in the time since counting began.
func sum(senders []*sender, took time.Duration) load {
	l := load{Seconds: took.Seconds()}
	var all []time.Duration
	for _, c := range senders {
		all = append(all, c.latencies...)
		l.Errors += c.errors
		if c.first != nil && l.First == "" {
			l.First = c.first.Error()
		}
	}
	l.Requests = int64(len(all))
	if len(all) == 0 {
		return l
	}
	slices.Sort(all)
	at := func(q float64) float64 {
		return float64(all[int(q*float64(len(all)-1))].Microseconds()) / 1000
	}
	l.P50, l.P99, l.Max = at(0.50), at(0.99), at(1)
	return l
}
