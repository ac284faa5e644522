//go:build slow

package cli

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

func TestACopyIsKnownIfTheProcessGotARelativePath(t *testing.T) {
	h, _ := newUserHosts(t)
	serve := programCommand(t, "kuberelay", "serve", "--config=config.yaml")
	serve.Dir = h.dir
	p, err := launch.Start(serve)
	noError(t, err)
	defer func() { _ = p.Stop(time.Minute) }()
	h.awaitStatus("READY", true)

	draft := filepath.Join(t.TempDir(), "config.yaml")
	write(t, draft, read(t, h.path("config.yaml")))
	expectRun(t, 1, "is a copy of "+h.path("config.yaml"), "users", "remove", "alice", "--revoke", "--config="+draft)
	expectRun(t, 0, "kuberelay hosts update --config="+h.path("config.yaml"), "users", "remove", "alice", "--config="+draft)
}

func TestAnOffboardingNamesTheSecretsThatItHasLeft(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{UID: "prod"})
	s.Handle(whoami, fakeapi.WhoAmI("ann"))
	h := teamHost{issuingHost{t, t.TempDir()}, loopbackNetwork(t) + "1"}
	expectRun(t, 0, "", "init", allowInit(s), "--dir="+h.dir, "--host="+h.address, "--users=alice")
	own := s.Kubeconfig("ann")
	changeKubeconfig(t, own, func(k *api.Config) { noError(t, api.FlattenConfig(k)) })
	h.expect(0, "Added", "users add ann --credential-from="+own)
	h.start()

	// As in a container, the process names a file that this command does not see.
	write(t, h.path("backup.yaml"), read(t, h.path("config.yaml")))
	noError(t, os.Rename(h.path("config.yaml"), h.path("lab.yaml")))
	r := expectRun(t, 1, "run: rm "+h.path("user-credentials/prod/ann.kubeconfig"),
		"users", "remove", "ann", "--revoke", "--config="+h.path("lab.yaml"))
	wantNone(t, r.stderr, "not running")
}
