package accesscontrol_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestSharedListenerAnswersQuestionsAboutHosts(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Servers[0].Handle("/apis/apiregistration.k8s.io/v1/apiservices", fakeapi.Text(403, ""))
	bob := testdaemon.Bearer(testdaemon.BobToken)
	probe, stream := "\nAccept: "+hosts.Accept, "\n"+hosts.StreamHeader+": "
	for name, c := range map[string]struct {
		path, fields string
		code         int
		body         string
	}{
		"the list of hosts":             {hosts.Path, bob, 200, ""},
		"an unidentified client":        {hosts.Path, "", 401, ""},
		"a stream that is allowed":      {hosts.Path, bob + stream + testdaemon.Pods + "?watch=1", 200, ""},
		"a stream that is denied":       {hosts.Path, bob + stream + testdaemon.Secrets + "?watch=1", 403, hosts.DeniedMessage},
		"a stream with an invalid path": {hosts.Path, bob + stream + "/api/../x", 403, hosts.DeniedMessage},
		"a probe":                       {"/readyz", bob + probe, 200, "HostReport"},
		"groups without a grant":        {"/clusters/other" + hosts.GroupsPath, bob, 404, "may not use this cluster"},
		"groups that cannot be listed":  {hosts.GroupsPath, bob, 404, "cannot list its APIServices"},
	} {
		if got := r.Ask(t, "GET "+c.path+" HTTP/1.1\nHost: localhost"+c.fields); got.Code != c.code || !strings.Contains(got.Body, c.body) {
			t.Errorf("%s: got %d %s, want %d and %q", name, got.Code, got.Body, c.code, c.body)
		}
	}
}
