package daemon

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/config"
)

// A program's Options.Load may return a configuration that nothing has validated.
func TestAReloadWithAnUnknownPolicyIsRejected(t *testing.T) {
	t.Parallel()
	f := newEditedFile(t)
	f.write("token", "secret")
	f.endWith(`- {name: team, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [bearer]}
credentials: [{name: c, tokenFile: DIR/token}]
policies: [{name: p, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}]
clients: [{name: ann, match: [{tokenSHA256: ` + strings.Repeat("ab", 32) + `}], grants: [{cluster: prod, credential: c, policy: p}]}]`)
	d := f.daemon(func() {})
	next, err := d.options.Load()
	if err != nil {
		t.Fatal(err)
	}
	next.Policies = nil
	d.options.Load = func() (*config.Configuration, error) { return next, nil }
	if _, err := d.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), `no policy "p"`) {
		t.Errorf("error %v, want one that names the policy", err)
	}
}

func TestWithoutAConfigFileNothingReloadsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newEditedFile(t).daemon(func() {})
		d.options.ConfigFile = ""
		d.life.loop(configWatchGuard, d.reloader.watchFiles)
		time.Sleep(3 * filePoll)
		if at := d.reloader.state.Load().at; !at.IsZero() {
			t.Errorf("there was a reload at %v", at)
		}
	})
}
