package accesscontrol

import (
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
)

func TestATokensStreamEndsWhenItsClientBecomesAGroup(t *testing.T) {
	accepted := identify.NewAccepted(identify.Methods())
	accessOf := func(spec identify.Client, client *Client) *Access {
		directory, err := identify.NewDirectory([]identify.Client{spec}, identify.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return &Access{
			Directory: directory, Clients: map[string]*Client{"dev": client},
			Listeners: map[string]identify.Accepted{"main": accepted},
			Revoked:   Revocations{Until: map[string]time.Time{"somebody-else": {}}},
		}
	}
	token, sum := identify.NewToken()
	before := accessOf(identify.Client{Name: "dev", Match: []identify.Match{{TokenSHA256: sum}}}, &Client{Name: "dev"})
	request := &http.Request{Header: http.Header{"Authorization": {"Bearer " + token}}}
	identity, err := before.Directory.Identify(t.Context(), request, nil, accepted)
	if err != nil {
		t.Fatal(err)
	}
	caller := &Caller{Access: before, Listener: "main", Identity: identity}
	if err := before.Review(caller, time.Now()); err != nil {
		t.Fatalf("before the reload: %v", err)
	}

	after := accessOf(identify.Client{
		Name: "dev", People: &identify.People{},
		Match: []identify.Match{{Certificate: &identify.CertificateMatch{Organization: "dev"}}},
	}, newTeam(new(Counts)))
	if after.Review(caller, time.Now()) == nil {
		t.Error("the stream continues, although the client has lost its token")
	}
}
