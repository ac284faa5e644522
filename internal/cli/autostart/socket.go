package autostart

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/net/peercred"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// SocketName is the name of the sockets that OwnerOnly returns.
	SocketName = "proxy"
	// maxRefusals bounds the connections that are being told why they are refused, and
	// refusalTimeout how long each may take. Further ones are only closed.
	maxRefusals    = 16
	refusalTimeout = time.Second
)

var refusalGuard = guard.At("refusal of another user")

// OwnerOnly returns the inherited sockets under SocketName. They accept only connections from uid. Even
// root is refused, because a port forwarder that runs as root may serve any user.
func OwnerOnly(in listen.Inherited, uid int, log *zap.Logger) (listen.Inherited, error) {
	o := &owner{uid: uid, log: log, refusals: make(chan struct{}, maxRefusals)}
	var sockets []net.Listener
	for _, listeners := range in {
		for _, l := range listeners {
			sockets = append(sockets, ownedListener{l, o})
		}
	}
	if len(sockets) == 0 {
		return nil, errors.New("systemd has passed no socket: kuberelay autostart sets that up")
	}
	o.held = make(chan net.Conn, len(sockets))
	return listen.Inherited{SocketName: sockets}, nil
}

// owner is the state that all of the user's sockets share.
type owner struct {
	uid      int
	log      *zap.Logger
	refusals chan struct{} // holds one element per refusal in progress
	held     chan net.Conn // accepted by [Await], at most one for each socket

	logged atomic.Int64 // the minute of the last warning, so that others cannot fill the log
}

// ownedListener accepts its owner's connections.
type ownedListener struct {
	net.Listener
	*owner
}

// Duplicate returns a separate listener on the socket; see listen.Inherited.
func (l ownedListener) Duplicate() (net.Listener, error) {
	duplicate, err := listen.Duplicate(l.Listener)
	if err != nil {
		return nil, err
	}
	return ownedListener{duplicate, l.owner}, nil
}

// accept returns the owner's next connection from the socket.
func (l ownedListener) accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		switch p := peercred.Of(c); {
		case !p.Known:
			l.refuse(c, "the user of this connection is unknown: "+p.Why)
		case int(p.UID) != l.uid:
			l.refuse(c, fmt.Sprintf("this connection is from user ID %d", p.UID))
		default:
			return c, nil
		}
	}
}

// refuse responds with 403 and closes the connection.
func (o *owner) refuse(c net.Conn, why string) {
	if minute := time.Now().Unix() / 60; o.logged.Swap(minute) != minute {
		o.log.Warn("refused a connection that is not from this user; logged once a minute", zap.String("reason", why))
	}
	select {
	case o.refusals <- struct{}{}:
	default:
		c.Close()
		return
	}
	o.respond(c, http.StatusForbidden, metav1.StatusReasonForbidden,
		fmt.Sprintf("kuberelay: this port is for user ID %d alone, and %s", o.uid, why))
}

// respond sends a Status in the background, and closes the connection. The caller has taken a slot in o.refusals.
func (o *owner) respond(c net.Conn, code int, reason metav1.StatusReason, text string) {
	refusalGuard.Go(func() {
		body, _ := json.Marshal(metav1.Status{
			Kind: "Status", APIVersion: "v1",
			Status: metav1.StatusFailure, Reason: reason, Code: int32(code),
			Message: text,
		})
		warning := http.Header{}
		answer.Warn(warning, text) // the request is not parsed, and may be a discovery request
		_ = c.SetDeadline(time.Now().Add(refusalTimeout))
		// Go's client drops a response that comes before its request, and closing with
		// unread bytes would reset the connection.
		_, _ = c.Read(make([]byte, 1))
		fmt.Fprintf(c, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\nWarning: %s\r\n\r\n%s",
			code, http.StatusText(code), len(body), warning.Get("Warning"), body)
		_, _ = io.CopyN(io.Discard, c, 1<<20)
	}, func() {
		c.Close()
		<-o.refusals
	})
}
