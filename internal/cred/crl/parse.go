package crl

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/run/parsecache"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// Read parses a file that no other user may write. Those who read the same content for the same CAs share the result.
func Read(path string, authorities []*x509.Certificate) (*Lists, error) {
	if err := fileperm.Public(path); err != nil {
		return nil, err
	}
	file, err := bounded.ReadFile(path)
	if err != nil {
		return nil, err
	}
	all, err := parseOnce(file, authorities)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return all, nil
}

// A large file takes tenths of a second to parse, or to reject, and the listeners of all clusters may name it.
var (
	accepted parsecache.Cache[Lists]
	rejected parsecache.Cache[error]
)

// parseOnce is [Parse] with a cache.
func parseOnce(file []byte, authorities []*x509.Certificate) (*Lists, error) {
	digest := sha256.Sum256(file)
	inputs := [][]byte{digest[:]}
	for _, a := range authorities {
		inputs = append(inputs, a.Raw)
	}
	key := parsecache.KeyOf(inputs...)
	if all := accepted.Load(key); all != nil {
		return all, nil
	}
	if err := rejected.Load(key); err != nil {
		return nil, *err
	}
	all, err := Parse(file, authorities)
	if err != nil {
		rejected.Store(key, &err)
		return nil, err
	}
	all.digest = digest
	accepted.Store(key, all)
	return all, nil
}

// Parse reads a file with one list for each of the CAs, in PEM or DER. Lists of other CAs are ignored.
// It is an error if a CA has no list: its certificates could not be revoked, and nobody would notice.
func Parse(file []byte, authorities []*x509.Certificate) (*Lists, error) {
	encoded, err := split(file)
	if err != nil {
		return nil, err
	}
	all := &Lists{}
	for n, der := range encoded {
		parsed, err := parseList(der)
		if err != nil {
			return nil, fmt.Errorf("list %d cannot be read: %w", n+1, err)
		}
		if err := all.add(parsed, authorities); err != nil {
			return nil, fmt.Errorf("list %d, of %s: %w", n+1, nameOf(parsed.Issuer), err)
		}
	}
	for _, a := range authorities {
		if a.IsCA && all.listOf(a) == nil {
			return nil, fmt.Errorf("there is no list of the CA %s; add its current one, even if that is empty", nameOf(a.Subject))
		}
	}
	if err := all.findRevokedCAs(authorities); err != nil {
		return nil, err
	}
	return all, nil
}

// split returns the lists of a file in DER.
func split(file []byte) (all [][]byte, err error) {
	text := textfile.Clean(file)
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, errors.New("the file is empty")
	}
	begin := []byte("-----BEGIN")
	if !bytes.Contains(text, begin) {
		for len(file) > 0 {
			var list asn1.RawValue
			if file, err = asn1.Unmarshal(file, &list); err != nil {
				return nil, errors.New("the file is neither PEM nor DER, or incomplete")
			}
			all = append(all, list.FullBytes)
		}
		return all, nil
	}
	for bytes.Contains(text, begin) {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			return nil, cmp.Or(textfile.CheckPEM("the file", text), errors.New("a PEM block is damaged or incomplete"))
		}
		if block.Type != "X509 CRL" {
			return nil, fmt.Errorf("the file has a PEM block of type %.40q; that of a revocation list is \"X509 CRL\"", block.Type)
		}
		all = append(all, block.Bytes)
	}
	return all, nil
}

// unsupportedExtensions has an error message, by OID, for the critical extensions that some CAs set and
// this package does not support.
var unsupportedExtensions = map[string]string{
	"2.5.29.27": "it is a delta list, which has only changes; use the complete one",
	"2.5.29.29": "it also has certificates of other CAs (certificate issuer); use a list for each CA",
}

// checkExtensions returns an error for an unsupported extension that is not safe to ignore.
func checkExtensions(all []pkix.Extension) error {
	for _, e := range all {
		id := e.Id.String()
		switch why := unsupportedExtensions[id]; {
		case why != "":
			return errors.New(why)
		case e.Critical && !e.Id.Equal(issuingDistributionPoint):
			return fmt.Errorf("the critical extension %s is not supported", id)
		}
	}
	return nil
}

// add adds a list, unless none of the CAs issued it.
func (l *Lists) add(parsed *x509.RevocationList, authorities []*x509.Certificate) error {
	var refused error
	for _, a := range authorities {
		if !bytes.Equal(a.RawSubject, parsed.RawIssuer) {
			continue
		}
		if err := parsed.CheckSignatureFrom(a); err != nil {
			refused = fmt.Errorf("the CA of that name has not signed it: %w", err)
			if a.KeyUsage != 0 && a.KeyUsage&x509.KeyUsageCRLSign == 0 {
				refused = errors.New("the CA's certificate does not allow it to sign revocation lists (key usage cRLSign)")
			}
			continue
		}
		if l.listOf(a) != nil {
			return errors.New("there is another list of the same CA; keep the latest")
		}
		if parsed.NextUpdate.IsZero() {
			return errors.New("it does not say when there will be a newer one (nextUpdate)")
		}
		if err := checkExtensions(parsed.Extensions); err != nil {
			return err
		}
		listScope, err := scopeOf(parsed.Extensions)
		if err != nil {
			return err
		}
		next := &List{
			Issuer: nameOf(parsed.Issuer), Issued: parsed.ThisUpdate, Expires: parsed.NextUpdate, number: parsed.Number,
			authority: a, scope: listScope, revoked: make(map[string]struct{}, len(parsed.RevokedCertificateEntries)),
		}
		for i := range parsed.RevokedCertificateEntries {
			entry := &parsed.RevokedCertificateEntries[i]
			if err := checkExtensions(entry.Extensions); err != nil {
				return fmt.Errorf("serial number %x: %w", entry.SerialNumber, err)
			}
			next.revoked[string(entry.SerialNumber.Bytes())] = struct{}{}
		}
		l.All = append(l.All, next)
		return nil
	}
	return refused
}

func nameOf(n pkix.Name) string { return fmt.Sprintf("%.200q", n.String()) }
