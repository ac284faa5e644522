package neterr

// ProxyError is a failure to get a tunnel from an HTTP or HTTPS egress proxy. A certificate error in it
// is about the proxy's certificate.
type ProxyError struct {
	Address string // the proxy's host:port
	Err     error
}

func (e *ProxyError) Error() string { return "proxy " + e.Address + ": " + e.Err.Error() }

func (e *ProxyError) Unwrap() error { return e.Err }
