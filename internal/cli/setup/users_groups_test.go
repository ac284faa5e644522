package setup

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

func TestUsersAndGroups(t *testing.T) {
	cfg := &config.Configuration{Clients: []config.Client{
		{Name: "dev", Match: []identify.Match{{UnixGroup: "d"}, {Certificate: &identify.CertificateMatch{Organization: "d"}}}},
		{Name: "first", Match: []identify.Match{{UnixUser: "ann"}}},
		{Name: "pair", Match: []identify.Match{{UnixUser: "bob"}, {UnixUser: "eve"}}},
		{Name: "staff", People: &identify.People{}, Match: []identify.Match{{OIDC: &identify.OIDCMatch{Claim: "hd", Value: "x"}}}},
		{Name: "job", Match: []identify.Match{{UID: new(uint32(5))}}},
	}}
	var got []string
	for _, u := range UsersAndGroups(cfg) {
		got = append(got, fmt.Sprintf("%s %s %t %v", u.Name, u.Client, u.IsGroup, u.Groups))
	}
	want := []string{"dev dev true [d]", "ann first false []", "pair pair true []", "staff staff true []"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
