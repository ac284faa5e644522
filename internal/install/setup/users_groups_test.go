package setup

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

func TestAllGrantsHasEveryClient(t *testing.T) {
	cfg := &config.Configuration{Clients: []config.Client{
		{Name: "dev", Match: []identify.Match{{UnixGroup: "d"}, {Certificate: &identify.CertificateMatch{Organization: "d"}}}},
		{Name: "first", Match: []identify.Match{{UnixUser: "ann"}}},
		{Name: "pair", Match: []identify.Match{{UnixUser: "bob"}, {UnixUser: "eve"}}},
		{Name: "staff", People: &identify.People{}, Match: []identify.Match{{OIDC: &identify.OIDCMatch{Claim: "hd", Value: "x"}}}},
		{Name: "job", Match: []identify.Match{{UID: new(uint32(5))}}},
	}}
	var got []string
	for _, u := range AllGrants(cfg) {
		got = append(got, fmt.Sprintf("%s %s %s %v", u.Name, u.Client, u.Kind, u.Groups))
	}
	want := []string{"dev dev group [d]", "ann first user []", "pair pair group []", "staff staff group []", "job job other []"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
