package forward

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

func TestClassifyError(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }
	at := func(phase httpclient.Phase, written int64, reused, received bool, err error) error {
		return &httpclient.Error{Phase: phase, Written: written, Reused: reused, Received: received, Err: err}
	}
	badCertificate := &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}
	for name, c := range map[string]struct {
		cause error // of the attempt's context
		err   error
		want  outcome
	}{
		"refused":                    {nil, at(httpclient.PhaseDial, 0, false, false, dial(syscall.ECONNREFUSED)), outcomeConnectFailure},
		"no route":                   {nil, at(httpclient.PhaseDial, 0, false, false, dial(syscall.EHOSTUNREACH)), outcomeConnectFailure},
		"dial timeout":               {nil, at(httpclient.PhaseDial, 0, false, false, dial(os.ErrDeadlineExceeded)), outcomeDialTimeout},
		"handshake timeout":          {nil, at(httpclient.PhaseHandshake, 300, false, false, context.DeadlineExceeded), outcomeDialTimeout},
		"no descriptor left":         {nil, at(httpclient.PhaseDial, 0, false, false, dial(syscall.EMFILE)), outcomeLocalError},
		"no descriptor left, HTTP/2": {nil, dial(syscall.ENFILE), outcomeLocalError},
		"handshake reset":            {nil, at(httpclient.PhaseHandshake, 300, false, false, syscall.ECONNRESET), outcomeConnectFailure},
		"certificate":                {nil, at(httpclient.PhaseHandshake, 300, false, false, badCertificate), outcomeCertificate},
		"certificate, HTTP/2":        {nil, badCertificate, outcomeCertificate},
		"refused, HTTP/2":            {nil, dial(syscall.ECONNREFUSED), outcomeConnectFailure},
		"connection lost, HTTP/2":    {nil, errors.New("http2: client connection lost"), outcomeReset},
		"nothing written":            {nil, at(httpclient.PhaseWrite, 0, true, false, syscall.EPIPE), outcomeNotSent},
		"idle connection closed":     {nil, at(httpclient.PhaseHeader, 400, true, false, io.EOF), outcomeStaleConn},
		"idle connection reset":      {nil, at(httpclient.PhaseWrite, 400, true, false, syscall.ECONNRESET), outcomeStaleConn},
		"new connection closed":      {nil, at(httpclient.PhaseHeader, 400, false, false, io.EOF), outcomeReset},
		"closed within headers":      {nil, at(httpclient.PhaseHeader, 400, true, true, io.ErrUnexpectedEOF), outcomeReset},
		"header timeout":             {nil, at(httpclient.PhaseHeader, 400, false, false, httpclient.ErrHeaderTimeout), outcomeTimeout},
		"malformed":                  {nil, at(httpclient.PhaseHeader, 400, false, true, h1wire.ErrMalformed), outcomeReset},
		"a request that cannot be sent": {nil, at(httpclient.PhaseRequest, 0, false, false, errors.New("invalid header")),
			outcomeBadRequest},
		"the client's body broke off": {nil,
			at(httpclient.PhaseHeader, 400, false, false, fmt.Errorf("%w: EOF", httpclient.ErrRequestBody)), outcomeBadRequest},
		"the client left": {context.Canceled, at(httpclient.PhaseHeader, 400, false, false, context.Canceled), outcomeCancelled},
		"abandoned, sent": {flight.ErrAbandoned,
			at(httpclient.PhaseHeader, 400, false, false, flight.ErrAbandoned), outcomeAbandoned},
		"abandoned, not sent": {flight.ErrAbandoned,
			at(httpclient.PhaseHandshake, 0, false, false, flight.ErrAbandoned), outcomeAbandonedUnsent},
		"cut":           {flight.ErrCut, at(httpclient.PhaseHeader, 400, false, false, flight.ErrCut), outcomeAbandoned},
		"cut, HTTP/2":   {flight.ErrCut, flight.ErrCut, outcomeAbandoned},
		"shutting down": {flight.ErrStopping, at(httpclient.PhaseHeader, 400, false, false, flight.ErrStopping), outcomeCancelled},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			if c.cause != nil {
				cancel(c.cause)
			}
			if got := classifyError(ctx, c.err); got != c.want {
				t.Errorf("%+v, want %+v", got, c.want)
			}
		})
	}
}
