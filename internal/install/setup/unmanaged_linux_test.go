package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

func TestABundleReplacesAnOperatorsTokenUnlessOnlyItsOwnHasExpired(t *testing.T) {
	_, first := firstHost(t)
	source := beside(first.Config, "ci.token")
	write(t, source, "first")
	edit(t, first.Config, "\npolicies:", "- {name: ci, tokenFile: "+source+"}\n\npolicies:")
	second := must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))
	target := beside(second.Config, "ci.token")
	for name, c := range map[string]struct {
		old, next string
		kept      bool
	}{
		"a shorter token":          {accountToken("1", 0), accountToken("1", time.Hour), false},
		"an expired token":         {accountToken("1", time.Hour), accountToken("1", -time.Hour), true},
		"another account's":        {accountToken("1", 0), accountToken("2", -time.Hour), true},
		"both tokens have expired": {accountToken("1", -2*time.Hour), accountToken("1", -time.Hour), false},
	} {
		write(t, target, c.old)
		write(t, source, c.next)
		r := takeBundle(t, first.Config, second, true)
		if kept := string(must(os.ReadFile(target))) == c.old; kept != c.kept || mentions(r.Warnings, target) != kept {
			t.Errorf("%s: kept: %t; %q", name, kept, r.Warnings)
		}
	}
}

func TestARemovalTellsAnotherInstanceFromACopy(t *testing.T) {
	for _, sibling := range []string{"a copy", "an instance", "an invalid file"} {
		f, added := twoClusters(t)
		text := string(must(os.ReadFile(added.Config)))
		if sibling != "a copy" {
			text = fmt.Sprintf(`{apiVersion: kuberelay/v1alpha1, kind: Configuration, clusters: [{name: staging, kubeconfig: {path: %q}}],
listeners: [{name: l, address: "127.0.0.1:7000", mode: single, cluster: staging}]}`, added.Kubeconfig)
		}
		if sibling == "an invalid file" {
			text += "}"
		}
		write(t, beside(added.Config, "other.yaml"), text)
		contexts := beside(added.Config, configdir.ClientKubeconfig)
		write(t, contexts, `{clusters: [{name: staging, cluster: {server: "https://127.0.0.1:7000"}}],
contexts: [{name: staging, context: {cluster: staging}}]}`)
		r := must(RemoveCluster(t.Context(), f.ClusterOptions))
		kept := sibling != "a copy"
		if filestate.Exists(added.Kubeconfig) != kept || filestate.Exists(added.Token) != kept || mentions(r.Warnings, "other.yaml") != kept {
			t.Errorf("beside %s: deleted %q; %q", sibling, r.Deleted, r.Warnings)
		}
		if sibling == "an instance" && must(clientcmd.LoadFromFile(contexts)).Contexts["staging"] == nil {
			t.Error("the other instance's context is deleted")
		}
	}
}

func TestAnEditOfAnyReplacedFileStopsACommand(t *testing.T) {
	f, added := twoClusters(t)
	o := f.ClusterOptions
	o.Replace = true
	o.Print = func([]byte) error { return os.WriteFile(added.Token, []byte("edited"), 0o600) }
	_, err := AddCluster(t.Context(), o)
	if !mentions(err, added.Token+" was changed") || string(must(os.ReadFile(added.Token))) != "edited" {
		t.Errorf("the edit is lost: %v", err)
	}
}

func TestARemovalFromADraftKeepsTheFilesOfTheMainConfiguration(t *testing.T) {
	f, added := twoClusters(t)
	o := f.ClusterOptions
	o.Config = beside(added.Config, "draft.yaml")
	write(t, o.Config, string(must(os.ReadFile(added.Config))))
	r := must(RemoveCluster(t.Context(), o))
	if !filestate.Exists(added.Kubeconfig) || !filestate.Exists(added.Token) || !mentions(r.Warnings, added.Config) {
		t.Errorf("deleted %q; %q", r.Deleted, r.Warnings)
	}
}

func mentions(v any, text string) bool { return strings.Contains(fmt.Sprint(v), text) }

func TestAnInvalidFileIsACopyIfItHasTheSameControlSocket(t *testing.T) {
	for name, c := range map[string]struct {
		old, replacement string
		isCopy           bool
	}{
		"a misspelt field":        {"stateFile:", "statFile:", true},
		"invalid YAML":            {"\nclusters:", "\nclusters: [", true},
		"a longer path":           {`admin.sock"}`, `admin.sock2", x: 1}`, false},
		"the socket in a comment": {"\nadmin:", "\nx: 1\n# admin:", false},
	} {
		t.Run(name, func(t *testing.T) {
			f, added := twoClusters(t)
			draft := beside(added.Config, "next.yaml")
			write(t, draft, string(filestate.Content(added.Config)))
			edit(t, draft, c.old, c.replacement)
			r := must(RemoveCluster(t.Context(), f.ClusterOptions))
			if filestate.Exists(added.Token) == c.isCopy || mentions(r.Warnings, "do not revoke") == c.isCopy {
				t.Errorf("deleted %q; %q", r.Deleted, r.Warnings)
			}
		})
	}
}

// systemd leaves a file that it passes with LoadCredential= to root.
func TestNewSecretsGoToTheDaemonsUserEvenIfRootOwnsSome(t *testing.T) {
	daemon := os.Geteuid()
	if os.Geteuid() == 0 { // only root can give a file away
		daemon = 1
	}
	for _, owned := range [][]string{{"etc/k/prod.kubeconfig", "lib"}, {"etc/k/tls.key", "lib"}} {
		useNames(t)
		h := newHost(t)
		r := must(h.run(t))
		for _, name := range owned {
			if err := os.Chown(filepath.Join(h.root, name), daemon, -1); err != nil {
				t.Fatal(err)
			}
		}
		h.Host = "bastion-1"
		must(Grow(t.Context(), h.Options))
		if got := filechange.OwnerOf(must(os.Stat(r.GossipKey))); got.UID != daemon {
			t.Errorf("user %d owns %q, but user %d gets the new secret", daemon, owned, got.UID)
		}
	}
}
