package docs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// usersPage begins on a machine without an installation, and leaves none.
const usersPage = "docs/users.md"

// giveKubeconfigs gives Alice a kubeconfig with a token, and Bob one that refers to a certificate.
func (s *sandbox) giveKubeconfigs(ctx context.Context) error {
	certificate, key, err := s.cluster.IssueClient("bob", "ops")
	if err != nil {
		return err
	}
	return bash(ctx, s.dir, `PATH=$PWD/bin:$PATH
for user in alice bob; do
	mkdir -p -m 700 home/$user/.kube && pushd home/$user/.kube
	export KUBECONFIG=$PWD/config
	kubectl config set-cluster work --server="https://$1/" --certificate-authority="$2" --embed-certs \
		--tls-server-name=localhost
	kubectl config set-context work --cluster=work --user=me && kubectl config use-context work
	if [ $user = alice ]; then
		kubectl config set-credentials me --token="$3"
	else
		cp "$4" crt && cp "$5" key && kubectl config set-credentials me --client-certificate=crt --client-key=key
	fi
	chown -R $user .. && popd
done`, s.fronts[0].address, s.cluster.CAFile(), s.cluster.Token("alice"), certificate, key)
}

// checkUsers checks the effect of a block of [usersPage] that was just run.
func (r *reader) checkUsers(ctx context.Context, t *testing.T, b block) error {
	const (
		whoami = `kubectl --kubeconfig=/etc/kuberelay/kubeconfig auth whoami -o jsonpath={.status.userInfo.username}`
		stored = "/etc/kuberelay/user-credentials/prod/"
	)
	as := func(user string, lines ...string) error {
		return r.do(ctx, t, block{file: usersPage, kind: "sh", lines: lines, marks: map[string]string{"as": user}})
	}
	separate := func() (err error) {
		for user, other := range map[string]string{"alice": "bob", "bob": "alice"} {
			err = errors.Join(err, as(user, whoami+" | grep -x "+user,
				fmt.Sprintf("test -s %s%s.kubeconfig && ! cat %[1]s%[2]s.kubeconfig", stored, other),
				"! cat /etc/kuberelay/prod.kubeconfig"))
		}
		return err
	}
	switch text := strings.Join(b.lines, "\n"); {
	case strings.HasPrefix(text, "Username"):
		return errors.Join(separate(), r.box.kill(0), separate(), r.awaitState(ctx, "DOWN"))
	case strings.Contains(text, "--replace"):
		return errors.Join(separate(), as("bob",
			"curl -sN -m 50 -o events '127.0.0.1:8001/api/v1/namespaces/default/pods?watch=1' &",
			"timeout 30 sh -c 'until grep -qs ADDED events; do sleep 0.1; done'"))
	case strings.Contains(text, "users remove"):
		return errors.Join(as("alice", whoami), as("bob", "! "+whoami, "test ! -e "+stored+"bob.kubeconfig",
			"wait; grep 'the client was removed' events"))
	case strings.Contains(text, "roles.yaml"):
		return errors.Join(as("root", "kuberelay serve"), as("bob", whoami+" | grep -x bob"),
			as("root", "kubectl delete -f roles.yaml", "kubectl delete serviceaccount users-page"), r.uninstall())
	}
	return nil
}

// initAsAdministrator replaces the installation with one that impersonates Alice.
func (r *reader) initAsAdministrator(ctx context.Context) error {
	if err := errors.Join(r.uninstall(), r.box.restore(ctx)); err != nil {
		return err
	}
	_, err := r.terminals["root"].run("cp ~/.kube/config admin.kubeconfig && kuberelay init --users=alice --service-account=default/users-page")
	return err
}

// uninstall stops the daemon, and deletes its files and the users' kubeconfigs.
func (r *reader) uninstall() error {
	err := r.daemon.interrupt()
	r.daemon = nil
	for _, dir := range []string{"/etc", "/run", "/var/log", "/var/lib"} { // the sandbox's own: see [sandbox.cover]
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, "kuberelay")))
	}
	for user := range users {
		err = errors.Join(err, os.RemoveAll(filepath.Join(r.box.home(user), ".kube")))
	}
	return err
}
