//go:build slow

package daemon_test

import (
	"os/user"
	"strconv"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestWhoeverIsRevokedCannotReadRecordings: the system's user daemon has logged in, and uses sudo.
func TestWhoeverIsRevokedCannotReadRecordings(t *testing.T) {
	t.Parallel()
	u, err := user.Lookup("daemon")
	if err != nil {
		t.Fatal(err)
	}
	uid, _ := strconv.ParseUint(u.Uid, 10, 32)
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Admin.ControlSocket, c.Recording.Directory = r.Path("control"), r.Path("sessions")
		c.Clients = append(c.Clients, config.Client{Name: "robot", Match: []identify.Match{{UnixUser: "daemon"}}})
	})
	client := admin.NewClient(r.Path("control"))
	client.Login = new(uint32(uid))
	ask := func(action string) error {
		_, err := client.Sessions(t.Context(), admin.SessionRequest{Action: action, ID: "3fa9", Reason: "now"})
		return err
	}
	wantError(t, "play, before", ask("play"), "there is no recording")
	r.Revoke("robot")
	for _, action := range []string{"list", "play", "export", "verify"} {
		wantError(t, action, ask(action), "are revoked as robot, and cannot read recordings")
	}
	wantError(t, "end", ask("end"), "there is no running session")
}
