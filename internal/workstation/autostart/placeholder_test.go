package autostart

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/workstation/userfile"
)

func TestThePlaceholderReplacesNoCredential(t *testing.T) {
	const name = "prod-kuberelay"
	marked := mark{Original: "prod"}.extensions()
	for _, tc := range []struct {
		name string
		user *api.AuthInfo
		want string
		left int
	}{
		{"without a user, as v0.5.0 wrote it", nil, name, 0},
		{"with an empty user, as v0.15.0 wrote it", &api.AuthInfo{Extensions: marked}, name, 0},
		{"with the person's own user of that name", &api.AuthInfo{Token: "own"}, name + "-2", 1},
		{"with a token that the person has added", &api.AuthInfo{Token: "own", Extensions: marked}, name + "-2", 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := newMachine(t)
			m.install(m.request(""))
			_, err := userfile.EditKubeconfig(m.file, func(k *api.Config) {
				k.Contexts[name].AuthInfo = ""
				clear(k.AuthInfos)
				if tc.user != nil {
					k.AuthInfos[name] = tc.user
				}
			})
			must(t, err)
			for range 2 {
				m.install(m.request(""))
				k := m.kubeconfig()
				if got := k.Contexts[name].AuthInfo; got != tc.want || k.AuthInfos[got].Token != kubecred.AutostartPlaceholder {
					t.Errorf("the context has the user %q, want %q with the placeholder", got, tc.want)
				}
				if tc.want != name && k.AuthInfos[name].Token != "own" {
					t.Error("the person's token is gone")
				}
			}
			_, err = m.Remove(t.Context(), m.request(""))
			if left := m.kubeconfig().AuthInfos; err != nil || len(left) != tc.left {
				t.Errorf("%d users are left, want %d: %v", len(left), tc.left, err)
			}
		})
	}
}

func TestOwnContextsAtTheProxyKeepWorkingOrAreReported(t *testing.T) {
	for _, tc := range []struct {
		name, user, file string
		mode             os.FileMode
		want, note       string
	}{
		{"one without a user gets the placeholder", "", "config", 0o600, "prod-kuberelay", "now has the user"},
		{"one with the original's user gets it", "u", "config", 0o600, "prod-kuberelay", "now has the user"},
		{"one in another file gets it", "u", "other", 0o600, "prod-kuberelay", "now has the user"},
		{"one in a read-only file is reported", "u", "other", 0o400, "u", "cannot be changed"},
		{"one with another user never gets the proxy's permissions", "asks", "config", 0o600, "asks", `cannot act as the user "asks"`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := newMachine(t)
			path := filepath.Join(m.home, tc.file)
			_, err := userfile.EditKubeconfig(path, func(k *api.Config) {
				k.Contexts["own"] = &api.Context{Cluster: "prod-kuberelay", AuthInfo: tc.user}
			})
			must(t, err)
			must(t, os.Chmod(path, tc.mode))
			var notes []string
			m.install(Request{Files: []string{m.file, path}, Note: func(text string) { notes = append(notes, text) }})
			k, err := clientcmd.LoadFromFile(path)
			must(t, err)
			if got := k.Contexts["own"].AuthInfo; got != tc.want || len(notes) != 1 || !strings.Contains(notes[0], tc.note) {
				t.Errorf("the user is %q, with the notes %q; want %q and %q", got, notes, tc.want, tc.note)
			}
		})
	}
}

func TestTheAdviceForAUserWhoImpersonatesKeepsThatUser(t *testing.T) {
	for _, tc := range []struct{ name, token, advice string }{
		{"one without a credential needs the placeholder", "", "set-credentials viewer --token=" + kubecred.AutostartPlaceholder},
		{"one with a credential needs the cluster", "own", "give that context the cluster"},
		{"one with the placeholder needs nothing", kubecred.AutostartPlaceholder, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := newMachine(t)
			_, err := userfile.EditKubeconfig(m.file, func(k *api.Config) {
				k.AuthInfos["viewer"] = &api.AuthInfo{Impersonate: "viewer", Token: tc.token}
				k.Contexts["own"] = &api.Context{Cluster: "prod-kuberelay", AuthInfo: "viewer"}
			})
			must(t, err)
			var notes string
			m.install(Request{Files: []string{m.file}, Note: func(text string) { notes += text }})
			if !strings.Contains(notes, tc.advice) || (notes == "") != (tc.advice == "") || strings.Contains(notes, "set-context") {
				t.Errorf("the notes are %q, want %q", notes, tc.advice)
			}
		})
	}
}
