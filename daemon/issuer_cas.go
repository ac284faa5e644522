package daemon

import (
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
)

// issuerCAs are the CAs of a generation's OpenID Connect issuers, by file path.
type issuerCAs struct {
	text    map[string][]byte
	expires map[string]expiry.Dates // only for issuers that a client has
}

// readIssuerCAs reads the CA files. An unusable one keeps its content from the old generation, which may be nil.
func readIssuerCAs(c *config.Configuration, old *generation) issuerCAs {
	all := issuerCAs{text: make(map[string][]byte), expires: make(map[string]expiry.Dates)}
	for _, path := range configdiff.AllIssuerCAFiles(c) {
		_, text, err := pemcert.ReadIssuerCA(path) // the start or the reload reports the error
		if err != nil && old != nil {
			text = old.issuerCAs.text[path]
		}
		all.text[path] = text
	}
	for _, path := range configdiff.IssuerCAFiles(c) {
		all.expires[path] = expiry.Last(pemcert.Parse(all.text[path]))
	}
	return all
}
