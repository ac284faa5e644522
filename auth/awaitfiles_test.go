package auth

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
)

func TestAnAwaitedFileIsUsedOnlyWhileItCanBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newCredentialFixture(t)
		path := f.put("token", "")
		c, err := OpenCredential(CredentialOptions{Config: CredentialConfig{Name: "ann", TokenFile: path}, AwaitFiles: true})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		want := func(usable bool) {
			t.Helper()
			c.Refresh(t.Context())
			_, err := c.Lease(t.Context())
			for _, err := range []error{err, c.Err()} {
				unreadable := unavailable.ReasonOf(err) == unavailable.Unreadable
				if (err == nil) != usable || unreadable == usable {
					t.Errorf("%v, want usable to be %t", err, usable)
				}
			}
		}
		want(false)
		f.put("token", "not a token")
		want(false)
		f.put("token", "good")
		want(true)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		want(true)
		synctest.Sleep(fileGrace)
		want(false)
		if err := c.Err(); err == nil || strings.Contains(err.Error(), "expired") {
			t.Errorf("%v, want an error that claims no expiry", err)
		}
	})
}

func TestAnAwaitedPluginIsReportedBeforeItsFirstRun(t *testing.T) {
	plugin := &ExecConfig{Command: filepath.Join(t.TempDir(), "missing")}
	c, err := OpenCredential(CredentialOptions{Config: CredentialConfig{Name: "ann", Exec: plugin}, AwaitFiles: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if unavailable.ReasonOf(c.Err()) != unavailable.Unreadable {
		t.Errorf("Err = %v", c.Err())
	}
}
