package crl

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// element encodes one short element in DER.
func element(tag byte, content ...[]byte) []byte {
	all := slices.Concat(content...)
	return append([]byte{tag, byte(len(all))}, all...)
}

// point gives a list an issuing distribution point with these fields.
func point(fields ...[]byte) func(*x509.RevocationList) {
	return func(l *x509.RevocationList) {
		l.ExtraExtensions = []pkix.Extension{{Id: issuingDistributionPoint, Critical: true, Value: element(0x30, fields...)}}
	}
}

func publishedAt(urls ...string) []byte {
	var names [][]byte
	for _, url := range urls {
		names = append(names, element(0x86, []byte(url)))
	}
	return element(0xa0, element(0xa0, names...))
}

func flag(field byte) []byte { return element(0x80|field, []byte{0xff}) }

func TestAListCountsForTheCertificatesOfItsDistributionPoint(t *testing.T) {
	const here, elsewhere, part = "http://ca.example.org/1", "http://ca.example.org/10", "only for some of its certificates"
	a := issue(t, nil, "a", 1, signer)
	client := func(serial int64, points ...string) *x509.Certificate {
		return pki.Sign(&x509.Certificate{SerialNumber: big.NewInt(serial), CRLDistributionPoints: points}, a.Key, a.Pair).Certificate
	}
	between := issue(t, a, "between", 2, signer)
	for name, c := range map[string]struct {
		point func(*x509.RevocationList)
		of    *x509.Certificate
		want  string // part of the error
	}{
		"a certificate that names the list":  {point(publishedAt("ldap://ca", here)), client(5, elsewhere, here), ""},
		"a certificate that names no list":   {point(publishedAt(here)), client(5), ""},
		"a revoked certificate":              {point(publishedAt(here)), client(7, here), ErrRevoked.Error()},
		"a certificate of another part":      {point(publishedAt(here)), client(5, elsewhere), part},
		"a part with a relative name":        {point(element(0xa0, element(0xa1, element(0x30)))), client(5, here), part},
		"a list for users, and a user":       {point(flag(1)), client(5, here), ""},
		"a list for users, and an authority": {point(publishedAt(here), flag(1)), between.Certificate, part},
		"a list for authorities":             {point(publishedAt(here), flag(2)), client(5), "not for the certificates of clients"},
		"a list for some reasons":            {point(element(0x83, []byte{6, 0x40})), client(5), "only for some reasons"},
		"a list with other CAs' entries":     {point(flag(4)), client(5), "certificates of other CAs"},
		"a list for attribute certificates":  {point(flag(5)), client(5), "not for the certificates of clients"},
		"an unknown restriction":             {point(flag(6)), client(5), errDamagedScope.Error()},
	} {
		l, err := Parse(a.list(t, c.point, 7), certificates(a))
		if err == nil {
			err = l.Check([][]*x509.Certificate{{c.of, a.Certificate}}, time.Now())
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", name, err, c.want)
		}
	}
	// An authority that is trusted by itself is in no chain below its issuer.
	if _, err := Parse(slices.Concat(a.list(t, point(flag(1))), between.list(t, nil)), certificates(a, between)); err == nil || !strings.Contains(err.Error(), `not for that of "CN=between"`) {
		t.Errorf("an authority that no list could revoke: %v", err)
	}
}

// version1 makes a list as openssl ca -gencrl does without a crlnumber.
func (a *authority) version1(t *testing.T, serial int64) []byte {
	t.Helper()
	type entry struct {
		Serial int64
		At     time.Time
	}
	algorithm, now := pkix.AlgorithmIdentifier{Algorithm: asn1.ObjectIdentifier{1, 2, 840, 10045, 4, 3, 2}}, time.Now().UTC()
	signed, err := asn1.Marshal([]any{algorithm, asn1.RawValue{FullBytes: a.RawSubject}, now, now.Add(time.Hour), []entry{{serial, now}}})
	if err != nil {
		t.Fatal(err)
	}
	digest := sha256.Sum256(signed)
	signature, err := a.Key.Sign(rand.Reader, digest[:], nil)
	if err != nil {
		t.Fatal(err)
	}
	der, err := asn1.Marshal([]any{asn1.RawValue{FullBytes: signed}, algorithm, asn1.BitString{Bytes: signature, BitLength: 8 * len(signature)}})
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func TestAListOfVersion1(t *testing.T) {
	a, forger := issue(t, nil, "a", 1, signer), issue(t, nil, "a", 2, signer)
	der := a.version1(t, 7)
	for form, file := range map[string][]byte{
		"DER":                  der,
		"PEM":                  inPEM("X509 CRL", der),
		"PEM saved on Windows": []byte("\ufeff" + strings.ReplaceAll(string(inPEM("X509 CRL", der)), "\n", "\r\n")),
	} {
		l, err := Parse(file, certificates(a))
		if err != nil {
			t.Fatalf("%s: %v", form, err)
		}
		for serial, want := range map[int64]error{7: ErrRevoked, 8: nil} {
			if got := l.Check([][]*x509.Certificate{{a.client(t, serial), a.Certificate}}, time.Now()); !errors.Is(got, want) {
				t.Errorf("%s: serial number %d: %v, want %v", form, serial, got, want)
			}
		}
	}
	if _, err := Parse(forger.version1(t, 7), certificates(a)); err == nil || !strings.Contains(err.Error(), "has not signed it") {
		t.Errorf("signed by another: %v", err)
	}
}
