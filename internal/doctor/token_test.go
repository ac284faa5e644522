//go:build slow

package doctor

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

func TestARefusalIsShownAsProblemAndAdvice(t *testing.T) {
	issuer := fakeissuer.Start(t)
	folder := newFolder(t, fakeapi.New(t, fakeapi.Options{}))
	text := strings.NewReplacer(folder.withTeam(issuer, issuer.URL)...).Replace(folderConfig)
	text = strings.ReplaceAll(text, "DIR", folder.dir)
	cfg, err := config.Parse([]byte(text), folder.path("config.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	clients, done, err := clientDirectory(cfg)
	defer done()
	if err != nil {
		t.Fatal(err)
	}
	token := issuer.IDToken(map[string]any{"org": "other"})
	r := &http.Request{Header: http.Header{"Authorization": {"Bearer " + token}}}
	_, unmatched := clients.Identify(t.Context(), r, &identify.Peer{}, identify.NewAccepted([]identify.Method{identify.OIDC}))

	var groups []string
	for i := range 1000 {
		groups = append(groups, strconv.Itoa(i))
	}
	template := header.Template{AllowGroups: []string{"*"}}
	_, tooManyGroups := template.For("ann", groups)

	for _, c := range []struct {
		err                      error
		message, problem, advice string
	}{
		{
			unmatched,
			"no client is configured for the ID token's claims; ask an administrator to add a client with a match for them",
			"oidc:" + issuer.URL + `#1234: no match fits the ID token, which has sub "1234", org "other"`,
			"add a client with a match for them",
		},
		{
			tooManyGroups,
			"the person is in more than 500 groups that are passed on; ask an administrator to allow fewer",
			"the person is in more than 500 groups that are passed on",
			"allow fewer",
		},
	} {
		if c.err == nil || c.err.Error() != c.message {
			t.Fatalf("got %v, want %q", c.err, c.message)
		}
		var f findings
		refused(&f, "identity", c.err)
		if got := f.list[0]; got.Text != c.problem || got.Do != c.advice {
			t.Errorf("got %+v, want %q and %q", got, c.problem, c.advice)
		}
	}
}
