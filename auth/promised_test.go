package auth

import (
	"testing"
	"testing/synctest"
	"time"
)

// docs/configuration.md: a plugin of `credentials` is stopped after 20 s. TestPluginThatHangsIsGivenUp
// holds the 60 s of a user's plugin.
func TestPromisedTimeoutOfADaemonsPlugin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newCredentialFixture(t)
		f.open(CredentialConfig{Exec: &ExecConfig{Command: "fake-plugin"}})
		defer f.Credential.Close()
		f.keeper.loaded.source.Fetch = (&fakePlugin{takes: time.Hour}).fetch
		began := time.Now()
		if _, err := f.Credential.Lease(t.Context()); err == nil || time.Since(began) != 20*time.Second {
			t.Errorf("Lease = %v after %v", err, time.Since(began))
		}
	})
}
