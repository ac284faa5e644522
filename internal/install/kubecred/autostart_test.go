package kubecred

import (
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
)

func TestTheProxyOfAutostartIsNotTakenForACluster(t *testing.T) {
	k, err := clientcmd.Load([]byte(`{apiVersion: v1, kind: Config,
clusters: [{name: real, cluster: {server: "https://127.0.0.1:6443"}}, {name: unmarked, cluster: {server: "https://127.0.0.1:20001"}},
  {name: proxy, cluster: {server: "https://127.0.0.1:20001", extensions: [{name: kuberelay/autostart, extension: {context: my prod}}]}}],
users: [{name: admin, user: {token: t}}, {name: added, user: {token: kuberelay-autostart-placeholder}}],
contexts: [{name: added, context: {cluster: proxy, user: added}}, {name: own, context: {cluster: proxy, user: admin}},
  {name: copied, context: {cluster: unmarked, user: added}}, {name: real, context: {cluster: real, user: admin}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ name, context, want string }{
		{"the added context is refused", "added", "--context='my prod'"},
		{"a person's own context at the proxy is refused", "own", "--context='my prod'"},
		{"a copy without the mark is recognized by its token", "copied", "local proxy of kuberelay autostart"},
		{"a cluster on loopback is accepted", "real", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, err := FromOperator(clientcmd.NewDefaultClientConfig(*k, &clientcmd.ConfigOverrides{}), tc.context)
			if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("error %v, want %q", err, tc.want)
			}
		})
	}
}
