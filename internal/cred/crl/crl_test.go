package crl

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// authority signs certificates and lists.
type authority struct{ *pki.Pair }

// issue makes an authority, by itself if issuer is nil.
func issue(t testing.TB, issuer *authority, name string, serial int64, usage x509.KeyUsage) *authority {
	t.Helper()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name}, KeyUsage: usage,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: usage != x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
	}
	if issuer == nil {
		issuer = &authority{}
	}
	return &authority{pki.Sign(template, pki.NewKey(), issuer.Pair)}
}

const signer = x509.KeyUsageCertSign | x509.KeyUsageCRLSign

func (a *authority) client(t *testing.T, serial int64) *x509.Certificate {
	t.Helper()
	return issue(t, a, "client", serial, x509.KeyUsageDigitalSignature).Certificate
}

// list makes a list in DER that is current for an hour.
func (a *authority) list(t testing.TB, edit func(*x509.RevocationList), serials ...int64) []byte {
	t.Helper()
	template := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Hour), NextUpdate: time.Now().Add(time.Hour)}
	for _, serial := range serials {
		template.RevokedCertificateEntries = append(template.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: big.NewInt(serial), RevocationTime: time.Now()})
	}
	if edit != nil {
		edit(template)
	}
	able := *a.Certificate
	able.KeyUsage = signer // package x509 refuses to sign for others
	der, err := x509.CreateRevocationList(rand.Reader, template, &able, a.Key)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func inPEM(kind string, ders ...[]byte) (file []byte) {
	for _, der := range ders {
		file = append(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
	}
	return file
}

func certificates(all ...*authority) (list []*x509.Certificate) {
	for _, a := range all {
		list = append(list, a.Certificate)
	}
	return list
}

func TestCertificatesAreRevokedByTheirOwnAuthority(t *testing.T) {
	// All have the same name, as kubeadm's have.
	a, b := issue(t, nil, "kubernetes", 1, signer), issue(t, nil, "kubernetes", 2, signer)
	stranger := issue(t, nil, "stranger", 3, signer)
	lists := [][]byte{a.list(t, nil, 7, 8), b.list(t, nil, 9), stranger.list(t, nil, 1)}
	for form, file := range map[string][]byte{"PEM": inPEM("X509 CRL", lists...), "DER": slices.Concat(lists...)} {
		l, err := Parse(file, certificates(a, b))
		if err != nil {
			t.Fatalf("%s: %v", form, err)
		}
		if len(l.All) != 2 || l.All[0].Revoked() != 2 || l.All[0].Issuer != `"CN=kubernetes"` {
			t.Errorf("%s: lists %+v", form, l.All)
		}
		for _, c := range []struct {
			of     *authority
			serial int64
			want   error
		}{{a, 7, ErrRevoked}, {a, 9, nil}, {b, 7, nil}, {b, 9, ErrRevoked}} {
			if got := l.Check([][]*x509.Certificate{{c.of.client(t, c.serial), c.of.Certificate}}, time.Now()); !errors.Is(got, c.want) {
				t.Errorf("%s: serial number %d of authority %d: %v, want %v", form, c.serial, c.of.SerialNumber, got, c.want)
			}
		}
	}
}

func TestACertificateThatNoCRLCoversIsNotGood(t *testing.T) {
	root := issue(t, nil, "root", 1, signer)
	between := issue(t, root, "between", 2, signer)
	other := issue(t, nil, "other", 3, signer)
	leaf := between.client(t, 5)
	long, short := []*x509.Certificate{leaf, between.Certificate, root.Certificate}, []*x509.Certificate{leaf, between.Certificate}
	now, later := time.Now(), time.Now().Add(2*time.Hour)
	for name, c := range map[string]struct {
		authorities []*x509.Certificate
		lists       [][]byte
		chains      [][]*x509.Certificate
		at          time.Time
		want        string // part of the error
	}{
		"all lists are current": {certificates(root, between), [][]byte{root.list(t, nil), between.list(t, nil, 6)}, [][]*x509.Certificate{long, short}, now, ""},
		"no chain":              {certificates(root), [][]byte{root.list(t, nil)}, [][]*x509.Certificate{nil}, now, "no verified chain"},
		"an intermediate authority without a list": {certificates(root), [][]byte{root.list(t, nil)}, [][]*x509.Certificate{long}, now,
			`there is no revocation list of the CA "CN=between"`},
		"a list that has expired": {certificates(between), [][]byte{between.list(t, nil)}, [][]*x509.Certificate{short}, later,
			`the revocation list of the CA "CN=between" expired at 2`},
		"a revocation in a list that has expired": {certificates(between), [][]byte{between.list(t, nil, 5)}, [][]*x509.Certificate{short}, later, ErrRevoked.Error()},
		"a revoked intermediate authority":        {certificates(root), [][]byte{root.list(t, nil, 2)}, [][]*x509.Certificate{long}, now, ErrRevoked.Error()},
		"a revoked authority that is trusted by itself": {certificates(root, between), [][]byte{root.list(t, nil, 2), between.list(t, nil)},
			[][]*x509.Certificate{short, long}, now, ErrRevoked.Error()},
		"another authority has the revoked serial number": {certificates(other, between), [][]byte{other.list(t, nil, 2, 5), between.list(t, nil)}, [][]*x509.Certificate{short}, now, ""},
		"one of two chains is good": {certificates(between, other), [][]byte{between.list(t, nil), other.list(t, nil)},
			[][]*x509.Certificate{long, short}, now, ""},
		"a certificate that is trusted by itself": {certificates(root), [][]byte{root.list(t, nil)}, [][]*x509.Certificate{{leaf}}, now, ""},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := Parse(slices.Concat(c.lists...), c.authorities)
			if err != nil {
				t.Fatal(err)
			}
			err = l.Check(c.chains, c.at)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
}

func TestFilesThatCannotBeTrustedAreRefused(t *testing.T) {
	a, b := issue(t, nil, "a", 1, signer), issue(t, nil, "b", 2, signer)
	forger, weak := issue(t, nil, "a", 3, signer), issue(t, nil, "weak", 4, x509.KeyUsageCertSign)
	with := func(id asn1.ObjectIdentifier, critical bool) func(*x509.RevocationList) {
		return func(l *x509.RevocationList) {
			l.ExtraExtensions = append(l.ExtraExtensions, pkix.Extension{Id: id, Critical: critical, Value: []byte{5, 0}})
		}
	}
	inEntry := func(l *x509.RevocationList) {
		l.RevokedCertificateEntries[0].ExtraExtensions = []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 5, 29, 29}, Critical: true, Value: []byte{5, 0}}}
	}
	good := a.list(t, nil, 1)
	for name, c := range map[string]struct {
		file []byte
		of   []*x509.Certificate
		want string
	}{
		"empty":                         {[]byte(" \n"), certificates(a), "the file is empty"},
		"a web page":                    {[]byte("<html>"), certificates(a), "neither PEM nor DER"},
		"DER cut short":                 {good[:len(good)-1], certificates(a), "neither PEM nor DER, or incomplete"},
		"PEM cut short":                 {inPEM("X509 CRL", good, good)[:len(inPEM("X509 CRL", good))+100], certificates(a), "a PEM block is damaged or incomplete"},
		"certificates":                  {inPEM("CERTIFICATE", a.Raw), certificates(a), `PEM block of type "CERTIFICATE"`},
		"PEM without a list":            {inPEM("X509 CRL", []byte{5, 0}), certificates(a), "list 1 cannot be read"},
		"one CA's is missing":           {good, certificates(a, b), `there is no list of the CA "CN=b"`},
		"two of one CA":                 {slices.Concat(good, a.list(t, nil)), certificates(a), `list 2, of "CN=a": there is another list of the same CA`},
		"signed by another":             {forger.list(t, nil), certificates(a), "the CA of that name has not signed it"},
		"signed without the right":      {weak.list(t, nil), certificates(weak), "key usage cRLSign"},
		"a delta list":                  {a.list(t, with(asn1.ObjectIdentifier{2, 5, 29, 27}, true)), certificates(a), "it is a delta list"},
		"a part of the certificates":    {a.list(t, with(asn1.ObjectIdentifier{2, 5, 29, 28}, true)), certificates(a), "issuing distribution point"},
		"an unknown critical extension": {a.list(t, with(asn1.ObjectIdentifier{1, 2, 3}, true)), certificates(a), "the critical extension 1.2.3 is not supported"},
		"certificates of others":        {a.list(t, inEntry, 171), certificates(a), "serial number ab: it also has certificates of other CAs"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := Parse(c.file, c.of); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
	if _, err := Parse(a.list(t, with(asn1.ObjectIdentifier{1, 2, 3}, false)), certificates(a)); err != nil {
		t.Errorf("an unknown extension that is not critical: %v", err)
	}
}

// TestAnOlderListIsRecognized: a mirror may supply last week's, which is signed and current.
func TestAnOlderListIsRecognized(t *testing.T) {
	a, b := issue(t, nil, "a", 1, signer), issue(t, nil, "b", 2, signer)
	now := time.Now()
	edition := func(of *authority, number int64, issued time.Duration) *Lists {
		t.Helper()
		l, err := Parse(of.list(t, func(l *x509.RevocationList) { l.Number, l.ThisUpdate = big.NewInt(number), now.Add(issued) }), certificates(of))
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	unnumbered := func(l *Lists) *Lists { l.All[0].number = nil; return l }
	inForce := edition(a, 7, -time.Hour)
	for name, c := range map[string]struct {
		next, before *Lists
		want         string
	}{
		"the first":                     {inForce, nil, ""},
		"the same":                      {edition(a, 7, -time.Hour), inForce, ""},
		"a newer one":                   {edition(a, 8, 0), inForce, ""},
		"an older one":                  {edition(a, 6, -2*time.Hour), inForce, `the list of the CA "CN=a" is older (number 6, issued at `},
		"two of one second":             {edition(a, 6, -time.Hour), inForce, "is older"},
		"numbers that began anew":       {edition(a, 1, 0), inForce, ""},
		"a clock that was set back":     {edition(a, 8, -2*time.Hour), inForce, ""},
		"an older one without a number": {unnumbered(edition(a, 9, -2*time.Hour)), inForce, "is older (issued at "},
		"another authority's":           {edition(b, 1, -2*time.Hour), inForce, ""},
	} {
		if err := c.next.After(c.before); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", name, err, c.want)
		}
	}
}

func TestFilesAreComparedByTheirContent(t *testing.T) {
	a := issue(t, nil, "a", 1, signer)
	path := filepath.Join(t.TempDir(), "a.crl")
	read := func(file []byte) *Lists {
		t.Helper()
		if err := os.WriteFile(path, file, 0o600); err != nil {
			t.Fatal(err)
		}
		l, err := Read(path, certificates(a))
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	if _, err := Read(path, certificates(a)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	file := a.list(t, nil, 7, 8)
	first := read(file)
	if !first.Equal(read(file)) || first.Equal(read(a.list(t, nil, 7))) {
		t.Error("the same content differs, or another one does not")
	}
	if first.Revoked() != 2 || !first.Expires().Equal(first.All[0].Expires) {
		t.Errorf("%d revoked until %v", first.Revoked(), first.Expires())
	}
	if err := os.WriteFile(path, []byte("no"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(path, certificates(a)); err == nil || !strings.HasPrefix(err.Error(), path+": ") {
		t.Errorf("a damaged file: %v, want its path", err)
	}
}

func BenchmarkParse(b *testing.B) {
	a := issue(b, nil, "a", 1, signer)
	serials := make([]int64, 100_000)
	for n := range serials {
		serials[n] = int64(n + 1)
	}
	file := a.list(b, nil, serials...)
	for b.Loop() {
		if _, err := Parse(file, certificates(a)); err != nil {
			b.Fatal(err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("-----BEGIN X509 CRL-----\nMAA=\n-----END X509 CRL-----\n"))
	f.Add([]byte{0x30, 0})
	f.Fuzz(func(t *testing.T, file []byte) {
		if l, err := Parse(file, nil); err == nil && len(l.All) != 0 {
			t.Errorf("%d lists of no authority", len(l.All))
		}
	})
}
