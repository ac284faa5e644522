package pemcert

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// ReadIssuerCA returns the caFile of an OpenID Connect issuer, as a pool and as text. It refuses a file that other
// users can change. If file is empty, the pool is nil, which stands for the system's certificates.
func ReadIssuerCA(file string) (*x509.CertPool, []byte, error) {
	if file == "" {
		return nil, nil, nil
	}
	pem, err := textfile.Read(file)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot be read: %w", fileperm.DeniedPublic(file, err))
	}
	if err := fileperm.Public(file); err != nil {
		return nil, nil, err
	}
	cas := ParseBundle(pem)
	if cas == nil {
		return nil, nil, cmp.Or(textfile.CheckPEM(file, pem),
			errors.New(file+" has no certificate in PEM: want those with which the issuer's certificate is verified"))
	}
	return cas.Pool, pem, nil
}
