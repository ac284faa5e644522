package auth

import (
	"testing"
	"testing/synctest"
)

func TestAReloadOrAnEditEndsAPluginsBackoffButA401DoesNot(t *testing.T) {
	config := kubeconfig("https://127.0.0.1", fakeExec)
	for name, c := range map[string]struct {
		event func(*credentialFixture)
		ends  bool
	}{
		"a poll of unchanged files": {(*credentialFixture).reloadNow, false},
		"a reload":                  {func(f *credentialFixture) { f.Credential.Refresh(f.t.Context()) }, true},
		"a rewritten kubeconfig":    {func(f *credentialFixture) { f.write(config) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newCredentialFixture(t)
				f.write(config)
				f.open(CredentialConfig{Kubeconfig: &KubeconfigRef{Path: f.path}})
				plugin := new(fakePlugin)
				f.keeper.loaded.source.Fetch = plugin.fetch
				lease := f.must()
				plugin.fails.Store(true)
				for plugin.runs.Load() < 10 { // by then, the backoff is at its maximum
					if _, err := f.Refused(t.Context(), lease); err == nil {
						t.Fatal("the plugin has not failed")
					}
					synctest.Sleep(forcedRefreshInterval)
				}
				if n := f.logs.FilterMessage("cannot obtain credential").Len(); n != 1 {
					t.Errorf("%d warnings, want one", n)
				}

				plugin.fails.Store(false)
				c.event(f)
				if _, err := f.Refused(t.Context(), lease); (err == nil) != c.ends {
					t.Errorf("Refused() = %v; want a new credential: %t", err, c.ends)
				}
			})
		})
	}
}
