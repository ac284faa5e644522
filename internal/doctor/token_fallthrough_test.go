//go:build slow

package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

func TestATokenHasTheGrantsToWhichItsClientFallsThrough(t *testing.T) {
	issuer := fakeissuer.Start(t)
	f := newFolder(t, fakeapi.New(t, fakeapi.Options{}))
	text := strings.NewReplacer(f.withTeam(issuer, issuer.URL)...).Replace(folderConfig)
	token := secret.New(issuer.IDToken(map[string]any{"sub": "idle", "org": "example"}))
	for fallThrough, want := range map[string]string{"false": "client idle has no grant", "true": "of client team: as user corp:idle"} {
		edited := strings.NewReplacer("DIR", f.dir, "name: idle,", "name: idle, fallThrough: "+fallThrough+",").Replace(text)
		found := Token(t.Context(), Options{File: write(t, f.path("config.yaml"), edited), Timeout: plenty}, token)
		if got := first(t, found, "grant"); !strings.Contains(got.Text, want) {
			t.Errorf("with fallThrough: %s, got %+v, want %q", fallThrough, got, want)
		}
		passesOver := func(f Finding) bool { return f.Check == "client" && strings.Contains(f.Text, "do not count: team/") }
		if slices.ContainsFunc(found, passesOver) != (fallThrough == "false") {
			t.Errorf("with fallThrough: %s, got %+v", fallThrough, found)
		}
	}
}
