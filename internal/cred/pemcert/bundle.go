package pemcert

import (
	"crypto/x509"

	"github.com/kuberelay/kuberelay/internal/run/parsecache"
)

// Bundle is the content of a CA file. Its users share it, so it must not be modified.
type Bundle struct {
	Pool         *x509.CertPool
	Certificates []*x509.Certificate
}

var bundles parsecache.Cache[Bundle]

// ParseBundle returns the CAs in a text, or nil if [x509.CertPool.AppendCertsFromPEM] finds none. The same text
// is not parsed again while somebody has its Bundle.
func ParseBundle(text []byte) *Bundle {
	key := parsecache.KeyOf(text)
	if b := bundles.Load(key); b != nil {
		return b
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil
	}
	b := &Bundle{Pool: pool, Certificates: Parse(text)}
	bundles.Store(key, b)
	return b
}
