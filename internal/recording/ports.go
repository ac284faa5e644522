package recording

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// maxPorts is how many ports of a port-forward are recorded.
const maxPorts = 128

// Ports records the ports that a port-forward connects to. It never ends the connection.
type Ports struct {
	ports      []uint16
	incomplete bool
	tunnel     *webSocketFrames // set if SPDY is tunneled through a WebSocket
	frames     spdyFrames
	client     io.Reader
}

// NewPorts returns a Ports that starts with the ports in a request's query, where old WebSocket clients
// name them.
func NewPorts(query url.Values) *Ports {
	p := &Ports{frames: spdyFrames{fromClient: true}}
	for _, list := range query["ports"] {
		for port := range strings.SplitSeq(list, ",") {
			p.add(port)
		}
	}
	return p
}

// Switched reads the headers of the 101 response, and reports whether the connection will name more ports.
func (p *Ports) Switched(webSocket bool, h http.Header) bool {
	if webSocket && strings.HasPrefix(h.Get(webSocketField), "SPDY/3.1+") { // KEP-4006
		p.tunnel = &webSocketFrames{fromClient: true}
	}
	return !webSocket || p.tunnel != nil
}

// Join implements forward.Tap.
func (p *Ports) Join(fromClient io.Reader, toClient io.Writer) (io.Reader, io.Writer) {
	p.client = fromClient
	return p, toClient
}

// Explain implements forward.Tap: a port-forward has no channel for a reason.
func (*Ports) Explain(error) bool { return false }

// Read reads from the client.
func (p *Ports) Read(b []byte) (int, error) {
	n, err := p.client.Read(b)
	if !p.incomplete && p.follow(b[:n]) != nil {
		p.incomplete = true
	}
	return n, err
}

func (p *Ports) follow(b []byte) (err error) {
	if p.tunnel == nil {
		return p.followSPDY(b)
	}
	masked := buffers.Get().(*bytes.Buffer)
	defer release(masked)
	masked.Write(b)
	for b = masked.Bytes(); len(b) > 0 && err == nil; {
		var f fragment
		if f, b, err = p.tunnel.next(b); err == nil {
			err = p.followSPDY(f.data)
		}
	}
	return err
}

func (p *Ports) followSPDY(b []byte) (err error) {
	for len(b) > 0 && err == nil {
		var part spdyPart
		if part, b, err = p.frames.next(b); part.opened != nil {
			p.add(part.opened.Headers.Get("Port"))
		}
	}
	return err
}

func (p *Ports) add(text string) {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || slices.Contains(p.ports, uint16(port)) { // kubelets refuse invalid ports
		return
	}
	if len(p.ports) == maxPorts {
		p.incomplete = true
		return
	}
	p.ports = append(p.ports, uint16(port))
}

// String returns the ports in the order of their first use, separated by commas. The list ends with a
// question mark if there may have been more. String must not be called during a Read.
func (p *Ports) String() string {
	var all []string
	for _, port := range p.ports {
		all = append(all, strconv.Itoa(int(port)))
	}
	if p.incomplete {
		all = append(all, "?")
	}
	return strings.Join(all, ",")
}
