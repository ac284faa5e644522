package grant

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

func TestAnApproverIsRevokedWheneverTheirListedNameIsRefused(t *testing.T) {
	group := func(name, prefix string) identify.Client {
		match := identify.Match{Certificate: &identify.CertificateMatch{Organization: name}}
		return identify.Client{Name: name, People: &identify.People{Prefix: prefix}, Match: []identify.Match{match}}
	}
	d, err := identify.NewDirectory([]identify.Client{group("dev", "corp:"), group("ops", "corp:")}, identify.Options{})
	if err != nil {
		t.Fatal(err)
	}
	onRequest := &config.OnRequest{Approvers: map[string][]string{"bob": {"corp:robert"}}}
	cfg := &config.Configuration{Clients: []config.Client{{Name: "dev", Grants: []config.Grant{{OnRequest: onRequest}}}}}
	bob := Approver{Name: "bob"}
	for revoked, want := range map[string]bool{
		"dev/corp:robert":     true,
		"ops/corp:robert":     true,
		"renamed/corp:robert": true,
		"ops/corp:ann":        false,
		"ops":                 false,
	} {
		access := &accesscontrol.Access{Directory: d, Revoked: accesscontrol.Revocations{Until: map[string]time.Time{revoked: {}}}}
		access.Revoked.People = d.Revoked(map[string]revocable.Record{revoked: ""})
		if refused := access.RevocationOf("dev/corp:robert", time.Now()) != ""; refused != want {
			t.Errorf("with %s revoked, the person is refused: %v, want %v", revoked, refused, want)
		}
		if refused := (Aliases{config: cfg, access: access}).RevocationOf(bob) != ""; refused != want {
			t.Errorf("with %s revoked, the approver is refused: %v, want %v", revoked, refused, want)
		}
	}
}
