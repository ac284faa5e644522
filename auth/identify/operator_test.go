package identify

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// TestOperatorsWhoMayBeTheRequester: a certificate or a token says another thing about a person
// than the system does.
func TestOperatorsWhoMayBeTheRequester(t *testing.T) {
	users := NewUsers()
	fakeMembers(users, func(_ context.Context, uid uint32) (member, error) {
		switch uid {
		case 1001:
			return inGroups("ann", "eng", "ops"), nil
		case 1002:
			return inGroups("ben@corp.example.org"), nil
		}
		return member{}, errors.New("no response in time")
	})
	users.users.find = func(context.Context, string) (account, error) { return account{id: 1002}, nil }
	d, err := NewDirectory([]Client{
		{Name: "dev", People: &People{Prefix: "corp:"}, Match: []Match{{UnixGroup: "eng"}}},
		{Name: "sre", People: &People{}, Match: []Match{{UnixGroup: "ops"}}},
		{Name: "certs", People: &People{Prefix: "corp:"}, Match: []Match{{Certificate: &CertificateMatch{Organization: "eng"}}}},
		{Name: "builder", Match: []Match{{UnixUser: "ben"}}},
	}, Options{Users: users})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		uid  uint32
		name string
		want bool
	}{
		{1001, "dev/corp:ann", true},
		{1001, "sre/ann", true},
		{1001, "certs/corp:ann", true},             // who matches dev as a process
		{1001, "certs/corp:Ann@example.org", true}, // in doubt
		{1001, "ann", true},                        // a client with a token
		{1001, `certs/corp:EXAMPLE\ann`, true},
		{1001, "dev/corp:anna", false},
		{1001, "dev/corp:ann/x", false},
		{1001, "dev/corp:x/ann", false},
		{1001, "dev/corp:ben", false},
		{1001, "builder", false},
		{1002, "builder", true},
		{1002, "dev/corp:ben", true},
		{1002, "ben", true},
		{1002, "dev/corp:ann", false},
	} {
		o, err := d.Operator(t.Context(), c.uid)
		if err != nil {
			t.Fatal(err)
		}
		if got := d.MayBe(o, c.name); got != c.want {
			t.Errorf("%s may be %s: %v, want %v", o.Name, c.name, got, c.want)
		}
	}
	o, err := d.Operator(t.Context(), 1001)
	if err != nil {
		t.Fatal(err)
	}
	o.Known = []string{"corp:248289", "corp:Ann.Smith@example.org"}
	for name, want := range map[string]bool{
		"certs/corp:248289":       true,
		"certs/corp:ann.smith":    true,
		"certs/corp:248280":       false,
		"certs/corp:ann.smithson": false,
		"corp:248289":             false, // a client
	} {
		if got := d.MayBe(o, name); got != want {
			t.Errorf("whom the configuration knows may be %s: %v, want %v", name, got, want)
		}
	}
	if _, err := d.Operator(t.Context(), 1003); err == nil || !strings.Contains(err.Error(), "the user who has the ID 1003: no response in time") {
		t.Errorf("a user who cannot be looked up: %v", err)
	}
}
