package neterr

import "context"

// ProxyError is a failure to get a tunnel from an egress proxy. A certificate error in it
// is about the proxy's certificate.
type ProxyError struct {
	Address string // the proxy's host:port
	Err     error
}

func (e *ProxyError) Error() string { return "proxy " + e.Address + ": " + e.Err.Error() }

func (e *ProxyError) Unwrap() error { return e.Err }

type proxyTraceKey struct{}

// WithProxyTrace returns a context whose dials call uses before they connect to an egress proxy. It is for a caller
// that gives up before the dial can return a [ProxyError].
func WithProxyTrace(ctx context.Context, uses func(address string)) context.Context {
	return context.WithValue(ctx, proxyTraceKey{}, uses)
}

// TraceProxy calls the func of [WithProxyTrace], if ctx has one.
func TraceProxy(ctx context.Context, address string) {
	if uses, ok := ctx.Value(proxyTraceKey{}).(func(string)); ok {
		uses(address)
	}
}
