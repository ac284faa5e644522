package crl

import (
	"crypto/x509"
	"errors"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// reissued returns another certificate for the CA's name and key. It is self-signed if issuer is nil.
func (a *authority) reissued(issuer *pki.Pair, serial int64) *authority {
	template := *a.Certificate
	template.SerialNumber = big.NewInt(serial)
	return &authority{pki.Sign(&template, a.Key, issuer)}
}

func TestACAIsRevokedWithTheLastOfItsIssuers(t *testing.T) {
	root := issue(t, nil, "root", 1, signer)
	region := issue(t, root, "region", 2, signer)
	site := issue(t, region, "site", 3, signer)
	team := issue(t, site, "team", 4, signer)
	namesake := issue(t, root, "region", 5, signer)
	renewed := region.reissued(root.Pair, 6)
	for name, c := range map[string]struct {
		more    []*x509.Certificate
		revoked []int64 // by the root
		want    error
	}{
		"nothing is revoked":                   {},
		"a CA two levels up is revoked":        {revoked: []int64{2}, want: ErrRevoked},
		"only a CA with its name is revoked":   {revoked: []int64{5}},
		"its key has another certificate":      {more: certificates(renewed), revoked: []int64{2}},
		"both of its certificates are revoked": {more: certificates(renewed), revoked: []int64{2, 6}, want: ErrRevoked},
		"it has become a root":                 {more: certificates(region.reissued(nil, 7)), revoked: []int64{2}},
		"the CA in between is cross-signed":    {more: certificates(site.reissued(root.Pair, 8)), revoked: []int64{2}},
	} {
		t.Run(name, func(t *testing.T) {
			file := root.list(t, nil, c.revoked...)
			for _, a := range []*authority{region, site, team, namesake} {
				file = append(file, a.list(t, nil)...)
			}
			trusted := append(certificates(root, region, site, team, namesake), c.more...)
			for _, order := range []string{"root first", "root last"} {
				lists, err := Parse(file, trusted)
				if err != nil {
					t.Fatal(err)
				}
				chain := []*x509.Certificate{team.client(t, 9), team.Certificate}
				if got := lists.Check([][]*x509.Certificate{chain}, time.Now()); !errors.Is(got, c.want) {
					t.Errorf("%s: %v, want %v", order, got, c.want)
				}
				slices.Reverse(trusted)
			}
		})
	}
}
