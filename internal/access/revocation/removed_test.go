package revocation

import (
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// reload replaces the clients. Each is given as NAME=COMMONNAME,COMMONNAME, where "uid" stands for a uid.
func (s *Service) reload(t *testing.T, clients string) {
	t.Helper()
	cfg := new(config.Configuration)
	next := accesscontrol.Access{Clients: map[string]*accesscontrol.Client{}}
	for client := range strings.FieldsSeq(clients) {
		name, commonNames, _ := strings.Cut(client, "=")
		c := config.Client{Name: name}
		for commonName := range strings.SplitSeq(commonNames, ",") {
			match := identify.Match{Certificate: &identify.CertificateMatch{CommonName: commonName}}
			if commonName == "uid" {
				match = identify.Match{UID: new(uint32(54321))}
			}
			c.Match = append(c.Match, match)
		}
		cfg.Clients = append(cfg.Clients, c)
		next.Clients[name] = &accesscontrol.Client{Name: name, Seen: &new(accesscontrol.Counts).Of(name, c.Limits).Seen}
	}
	var err error
	next.Directory, err = identify.NewDirectory(cfg.Identities(), identify.Options{})
	wantError(t, err, "")
	s.enforcer.Adopt(cfg, next, nil)
}

func TestWhatTheRevocationOfARemovedClientRecords(t *testing.T) {
	const both = "commonName:laptop commonName:job"
	omitted := admin.Omissions{{Credential: "commonName:job", Client: "nightly"}}
	for name, c := range map[string]struct {
		reloads  []string
		recorded string
		omitted  admin.Omissions
	}{
		"it was deleted":                     {[]string{"eve=eve"}, both, nil},
		"its job got a client in that edit":  {[]string{"nightly=job"}, "commonName:laptop", omitted},
		"its job got a client later":         {[]string{"eve=eve", "nightly=job"}, "commonName:laptop", omitted},
		"the job's client was deleted too":   {[]string{"nightly=job", "eve=eve"}, both, nil},
		"it was renamed":                     {[]string{"robert=laptop,job,more"}, both, nil},
		"it was renamed in two edits":        {[]string{"eve=eve", "robert=laptop,job"}, both, nil},
		"it was renamed, and then shortened": {[]string{"robert=laptop,job", "robert=job"}, both, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t)
			s.reload(t, "bob=laptop,job")
			for _, clients := range c.reloads {
				s.reload(t, clients)
			}
			done, err := s.Order(t.Context(), admin.RevokeOrder{Client: "bob"})
			if recorded := s.o.Store.RecordOf("bob").Text(); err != nil || recorded != c.recorded || !slices.Equal(done.Omitted, c.omitted) {
				t.Errorf("recorded %q, omitted %q, error %v", recorded, done.Omitted, err)
			}
		})
	}
}

func TestAMoveOfTheOnlyRecordedCredentialIsNoRename(t *testing.T) {
	for clients, want := range map[string]string{"nightly=job": "", "robert=uid,job": "commonName:job"} {
		s := newService(t)
		s.reload(t, "bob=uid,job")
		s.reload(t, clients)
		_, err := s.Order(t.Context(), admin.RevokeOrder{Client: "bob"})
		if recorded := s.o.Store.RecordOf("bob").Text(); err != nil || recorded != want {
			t.Errorf("with %s: recorded %q, error %v", clients, recorded, err)
		}
	}
}

func TestACredentialThatWasRecordedBeforeItMovedStaysRecorded(t *testing.T) {
	s := newService(t)
	for _, clients := range []string{"bob=laptop,job", "nightly=job"} {
		s.reload(t, clients)
		done, err := s.Order(t.Context(), admin.RevokeOrder{Client: "bob"})
		if recorded := s.o.Store.RecordOf("bob").Text(); err != nil || !strings.Contains(recorded, "commonName:job") || len(done.Omitted) > 0 {
			t.Errorf("with %s: recorded %q, omitted %q, error %v", clients, recorded, done.Omitted, err)
		}
	}
}
