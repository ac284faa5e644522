package credcheck

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
)

func hang(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func returns(err error) Try { return func(context.Context, string) error { return err } }

func TestOnlyRequestsThatImpersonateAreRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	credential, err := auth.OpenCredential(auth.CredentialOptions{Config: auth.CredentialConfig{Name: "broker", TokenFile: file}})
	if err != nil {
		t.Fatal(err)
	}
	defer credential.Close()
	alice, err := header.NewAs(header.User{User: "alice"})
	if err != nil {
		t.Fatal(err)
	}
	w := new(Monitor).Watch(Use{"broker", "prod"}, credential)
	for _, c := range []struct {
		result error
		as     *header.As
		want   error
	}{{nil, alice, nil}, {whoami.ErrIgnored, alice, whoami.ErrIgnored}, {whoami.ErrIgnored, nil, nil}} {
		w.impersonation.record("a", c.result)
		err := w.CheckImpersonation(t.Context(), nil, "b", c.as)
		if !errors.Is(err, c.want) || w.ImpersonationIgnored(c.as) != (c.want != nil) {
			t.Errorf("after %v, a request as %v gets %v", c.result, c.as, err)
		}
	}
}

func TestOnlyTheUpstreamThatHasIgnoredImpersonationLiftsTheRefusal(t *testing.T) {
	i := new(Monitor).impersonationOf(Use{})
	for _, upstream := range []string{"direct", "", "gateway", "direct"} {
		i.noteUse(upstream)
	}
	if got := i.takeUpstreams(); !slices.Equal(got, []string{"direct", "gateway"}) {
		t.Errorf("the next attempt goes to %q", got)
	}
	i.record("gateway", whoami.ErrIgnored)
	i.record("direct", nil)
	if got := i.takeUpstreams(); i.ignored.Load() == nil || !slices.Equal(got, []string{"gateway"}) {
		t.Errorf("the refusal is %v, and the next attempt goes to %q", i.ignored.Load(), got)
	}
	i.record("gateway", nil)
	if i.ignored.Load() != nil {
		t.Error("the refusal stays")
	}
}
