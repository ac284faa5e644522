//go:build slow

package cli

import (
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// credentialFrom makes a cluster take every token for a user's, and returns the flag for a kubeconfig with a new token.
func credentialFrom(t *testing.T, cluster *fakeapi.Server, user string) string {
	t.Helper()
	cluster.Handle(whoami, fakeapi.WhoAmI(user))
	path := t.TempDir() + "/kubeconfig"
	k := clientcmd.GetConfigFromFileOrDie(cluster.Kubeconfig("token-of-" + user))
	noError(t, api.FlattenConfig(k))
	noError(t, clientcmd.WriteToFile(*k, path))
	return " --credential-from=" + path
}

func TestAUserBecomesAnotherClusterUserOnlyOnPurpose(t *testing.T) {
	prod := fakeapi.New(t, fakeapi.Options{UID: "prod"})
	h := released{version: "v0.6.0", dir: "testdata/v0.6.0"}.install(t, prod)
	h.expect(0, "Added ann", "users add ann --same-person --policy=read-only"+credentialFrom(t, prod, "ann"))
	replace := "users add ann --replace" + credentialFrom(t, prod, "corp:ann")
	h.expect(1, `"corp:ann".*"ann".*nothing was changed.*--same-person`, replace)
	h.expect(0, `(?s)another user, "ann".*The policy is read-only.*"corp:ann"`, replace+" --same-person")
}

func TestAUserWithTheirOwnCredentialIsRecordedLikeTheOthers(t *testing.T) {
	prod := fakeapi.New(t, fakeapi.Options{UID: "prod"})
	h := released{version: "v0.6.0", dir: "testdata/v0.6.0"}.install(t, prod)
	path := h.path("config.yaml")
	text := strings.Replace(read(t, path), "impersonate: {", "record: true, impersonate: {", 1)
	write(t, path, text+"recording: {directory: "+h.path("sessions")+"}\n")
	add := "users add ann --same-person" + credentialFrom(t, prod, "ann")
	h.expect(0, "The exec sessions of ann are recorded", add)
	h.expect(0, "Replaced", add+" --replace --policy=read-only")
	if n := strings.Count(read(t, path), "record: true") - strings.Count(text, "record: true"); n != 1 {
		t.Errorf("%d more grants are recorded, want one:\n%s", n, read(t, path))
	}
}
