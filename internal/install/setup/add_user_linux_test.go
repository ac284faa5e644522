package setup

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
)

func TestAddingAUserWarnsOnlyAboutThatUsersAccount(t *testing.T) {
	cfg := &config.Configuration{Clients: []config.Client{
		{Name: "a", Match: []identify.Match{{UnixUser: "no-such-user"}}},
		{Name: "b", Match: []identify.Match{{UnixUser: "no-such-user-2"}}},
	}}
	a := addition{configEdit: &configEdit{Dir: &configdir.Dir{Old: cfg}},
		Configuration: cfg,
		Name:          "no-such-user",
		Unix:          true}
	if err := a.checkAccount(); err != nil {
		t.Fatal(err)
	}
	const released = `client "a" cannot be authenticated by unixUser "no-such-user" until this system knows the user: `
	if len(a.Warnings) != 1 || !strings.HasPrefix(a.Warnings[0], released) {
		t.Errorf("got %q, want only %q", a.Warnings, released)
	}
}
