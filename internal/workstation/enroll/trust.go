package enroll

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// Hash returns a certificate's SHA-256 fingerprint in hexadecimal, as --authority-sha256 takes it.
func Hash(c *x509.Certificate) string {
	sum := sha256.Sum256(c.Raw)
	return hex.EncodeToString(sum[:])
}

// ParseHash returns a hash in the form of [Hash]. It also takes openssl's form, with colons.
func ParseHash(text string) (string, error) {
	hash := strings.ToLower(strings.ReplaceAll(strings.TrimSpace(text), ":", ""))
	if raw, err := hex.DecodeString(hash); err != nil || len(raw) != sha256.Size {
		return "", errors.New("want the 64 hexadecimal digits that kuberelay init has printed: copy all of them")
	}
	return hash, nil
}

// Pin sets h.Authority to the CA with the given hash. It takes the CA from the host's chain, in a
// handshake that trusts no CA and therefore fails.
func (h *Host) Pin(ctx context.Context, hash string) error {
	_, err := send(ctx, h.URL.String(), "", &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12})
	failed, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok {
		return h.unreachable(err)
	}
	for _, c := range failed.UnverifiedCertificates {
		if Hash(c) == hash {
			h.Authority = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
			return nil
		}
	}
	// The hash that was seen is not shown, so that nobody is led to trust it.
	return fmt.Errorf("%s has no certificate authority with that hash, so nothing was sent to it: compare the URL and --authority-sha256 with the command that kuberelay's operator gave you. "+
		"If they are the same, tell the operator: another machine may be responding", h.URL)
}

// tlsConfig returns the settings that verify the host.
func (h *Host) tlsConfig() *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if h.Authority != nil {
		c.RootCAs = x509.NewCertPool()
		c.RootCAs.AppendCertsFromPEM(h.Authority)
	}
	return c
}

// unreachable explains why a request to the host has got no response.
func (h *Host) unreachable(err error) error {
	advice := "check the URL, and that this machine can reach it, as through a VPN"
	switch {
	case errors.As(err, new(x509.HostnameError)):
		advice = "use the name that kuberelay's operator gave you"
	case errors.As(err, new(x509.CertificateInvalidError)):
		advice = "check this machine's clock, or tell kuberelay's operator"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		advice = "ask kuberelay's operator for the hash of its certificate authority, and add --authority-sha256=HASH"
	case errors.Is(err, http.ErrSchemeMismatch), errors.As(err, new(tls.RecordHeaderError)):
		advice = "it does not speak TLS, so check the port"
	}
	return fmt.Errorf("cannot call %s (%s): %s", h.URL, sanitize(err.Error()), advice)
}
