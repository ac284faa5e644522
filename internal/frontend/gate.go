package frontend

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/net/peercred"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

const (
	// maxGateResponses bounds the connections that are being told why they are not served, and
	// gateTimeout how long each may take.
	maxGateResponses = 16
	gateTimeout      = 2 * time.Second
)

var gateGuard = guard.At("refusal of another user")

// GateOptions are what a [Gate] is built from.
type GateOptions struct {
	UIDs []uint32 // the users whose connections are admitted
	// Refusal returns the message for another connection. who says where that comes from.
	Refusal func(who string) string
	TLS     *OptionalTLS // nil: responses are sent only in plain HTTP
	Log     *zap.Logger
}

// Gate admits the connections of some users of this machine. It decides when a connection is accepted, so other
// users get none of the listener's connections or memory. Its methods are safe for concurrent use.
type Gate struct {
	options    GateOptions
	responding chan struct{} // holds one element per response in progress
	logged     atomic.Int64  // the minute of the last warning, so that others cannot fill the log
}

// NewGate returns a gate.
func NewGate(o GateOptions) *Gate {
	return &Gate{options: o, responding: make(chan struct{}, maxGateResponses)}
}

// Admit reports whether an accepted connection comes from one of the gate's users. Otherwise the gate takes the
// connection over, responds with 403, and closes it. An unknown user is refused, because the user nobody is one.
func (g *Gate) Admit(c net.Conn) bool {
	switch p := peercred.Of(c); {
	case !p.Known:
		g.refuse(c, "the user of this connection is unknown: "+p.Why)
	case !slices.Contains(g.options.UIDs, p.UID):
		g.refuse(c, fmt.Sprintf("this connection is from user ID %d", p.UID))
	default:
		return true
	}
	return false
}

func (g *Gate) refuse(c net.Conn, who string) {
	text := g.options.Refusal(who)
	warn := func() {
		if minute := time.Now().Unix() / 60; g.logged.Swap(minute) != minute {
			g.options.Log.Warn("refused a connection that is not from this user; logged once a minute", zap.String("reason", text))
		}
	}
	select {
	case g.responding <- struct{}{}:
		g.respond(c, metav1.Status{Code: http.StatusForbidden, Reason: metav1.StatusReasonForbidden, Message: text}, warn)
	default:
		warn()
		c.Close()
	}
}

// Unavailable responds to an admitted connection with 503, and closes it. It waits if too many responses are in progress.
func (g *Gate) Unavailable(c net.Conn, text string) {
	g.responding <- struct{}{}
	status := metav1.Status{Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable, Message: text}
	g.respond(c, status, func() {})
}

// respond sends a Status in the background, and closes the connection. The caller has taken a slot in g.responding.
// requested is called once the client sends something. A check whether the port is open sends nothing, and its
// socket is often closed before its user can be looked up.
func (g *Gate) respond(c net.Conn, status metav1.Status, requested func()) {
	gateGuard.Go(func() {
		_ = c.SetDeadline(time.Now().Add(gateTimeout)) // fails on a closed connection, as the reads do
		client := c
		if g.options.TLS != nil {
			if secure, _ := beginsWithTLS(c); secure {
				client = tls.Server(c, g.options.TLS.config())
			}
		}
		// Go's client drops a response that comes before its request.
		if _, err := client.Read(make([]byte, 1)); err != nil {
			return
		}
		requested()
		writeStatus(client, status)
		_, _ = io.CopyN(io.Discard, client, 1<<20) // closing with unread bytes would reset the connection
	}, func() {
		c.Close()
		<-g.responding
	})
}

// writeStatus writes a whole HTTP response. The request is not parsed, and may be a discovery request, for which
// kubectl shows only the Warning header.
func writeStatus(w io.Writer, status metav1.Status) {
	status.Kind = "Status"
	status.APIVersion = "v1"
	status.Status = metav1.StatusFailure
	status.Message = "kuberelay: " + status.Message
	body, _ := json.Marshal(status) // strings and a number
	warning := http.Header{}
	localreply.Warn(warning, status.Message)
	fmt.Fprintf(w, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\nWarning: %s\r\n\r\n%s",
		status.Code, http.StatusText(int(status.Code)), len(body), warning.Get("Warning"), body)
}
