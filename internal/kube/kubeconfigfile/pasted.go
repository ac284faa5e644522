package kubeconfigfile

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// checkWhiteSpace refuses a CA, certificate or key that is unusable because of its white space. It leaves any other
// problem to client-go, which parses the files of a key pair only in a handshake. c must come from [limitFiles],
// because a pipe can be read only once.
func checkWhiteSpace(c *rest.Config) error {
	c = rest.CopyConfig(c)
	_ = rest.LoadTLSFiles(c) // client-go reports a file that cannot be read
	var ofCA, ofPair error
	if !x509.NewCertPool().AppendCertsFromPEM(c.CAData) {
		ofCA = textfile.CheckPEM("the certificate authority", c.CAData)
	}
	if _, err := tls.X509KeyPair(c.CertData, c.KeyData); err != nil {
		ofPair = cmp.Or(textfile.CheckPEM("the client certificate", c.CertData), textfile.CheckPEM("the client key", c.KeyData))
	}
	return cmp.Or(ofCA, ofPair)
}
