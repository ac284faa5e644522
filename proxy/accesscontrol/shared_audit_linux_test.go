package accesscontrol_test

import (
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// TestSharedWritesAreRefusedWhileTheAuditLogFails: while events cannot be written,
// reading goes on, and nothing else does.
func TestSharedWritesAreRefusedWhileTheAuditLogFails(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	r.FillDisk()
	for name, c := range map[string]struct {
		request string
		code    int
	}{
		"read":   {"GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost", 200},
		"watch":  {"GET " + testdaemon.Pods + "?watch=1 HTTP/1.1\nHost: localhost", 200},
		"create": {"POST " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nContent-Length: 0", 503},
		"delete": {"DELETE " + testdaemon.Pods + "/p HTTP/1.1\nHost: localhost", 503},
		"proxy":  {"GET " + testdaemon.Pods + "/p/proxy/ HTTP/1.1\nHost: localhost", 503},
		"exec":   {"GET " + testdaemon.PodExec + " HTTP/1.1\nHost: localhost" + testdaemon.WebSocket, 503},
		"get":    {"GET " + testdaemon.PodExec + " HTTP/1.1\nHost: localhost", 503},
	} {
		got := r.Ask(t, c.request+"\n"+testdaemon.MarkHeader+": "+name+testdaemon.Bearer(testdaemon.AliceToken))
		if got.Code != c.code {
			t.Errorf("%s: answer %d %s, want %d", name, got.Code, got.Body, c.code)
		}
		if n := len(r.Arrived(name)); n != map[int]int{200: 1}[c.code] {
			t.Errorf("%s: %d requests arrived", name, n)
		}
		if c.code == 503 {
			if status := testdaemon.WantStatus(t, got, 503, "ServiceUnavailable"); status.Details.Causes[0].Type != "Audit" {
				t.Errorf("%s: answer %s", name, got.Body)
			}
		}
	}
}

// TestSharedUpgradeThatIsNotSentEndsTheConnection: so it is where an upgrade
// passes the gates and is then not sent, here because it cannot be put on record.
func TestSharedUpgradeThatIsNotSentEndsTheConnection(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.FillDisk()
	w := r.Connect("sock")
	w.Send(testdaemon.Lines("GET "+testdaemon.PodExec+" HTTP/1.1\nHost: x"+testdaemon.WebSocket) + testdaemon.Lines("GET "+testdaemon.Pods+" HTTP/1.1\nHost: x\n"+testdaemon.MarkHeader+": second"))
	if got := w.Receive("GET"); got.Code != 503 {
		t.Fatal(got.Code)
	}
	r.WantConnectionEnd(w)
}

// TestSharedBlockAllRefusesReadsWhileTheAuditLogFails: with onFailure block-all.
func TestSharedBlockAllRefusesReadsWhileTheAuditLogFails(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Audit.OnFailure = audit.OnFailureBlockAll })
	read := "GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken)
	if got := r.Ask(t, read); got.Code != 200 {
		t.Fatalf("answer %d %s", got.Code, got.Body)
	}
	r.FillDisk()
	if got := r.Ask(t, read); got.Code != 503 || !strings.Contains(got.Body, "cannot write its audit event") {
		t.Errorf("answer %d %s, want 503", got.Code, got.Body)
	}
}

// A local user needs a token for every read, and an approver needs the list to deny a request.
func TestOwnEndpointsThatChangeNothingAreReadsWhileTheAuditLogFails(t *testing.T) {
	t.Parallel()
	for onFailure, c := range map[string]struct{ code, logged int }{
		audit.OnFailureBlock:    {200, 1},
		audit.OnFailureBlockAll: {503, 0},
	} {
		r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Audit.OnFailure = onFailure })
		r.FillDisk()
		for path, method := range map[string]string{
			accesscontrol.CredentialPath: "POST", accesscontrol.GrantsPath: "GET", accesscontrol.ApprovalsPath: "GET",
		} {
			w := r.Connect("sock")
			w.Send(testdaemon.Lines(method + " " + path + " HTTP/1.1\nHost: x\nContent-Length: 0"))
			got := w.Receive(method)
			wantToken := c.code == 200 && path == accesscontrol.CredentialPath
			if got.Code != c.code || strings.Contains(got.Body, `"token":`) != wantToken {
				t.Errorf("%s, %s: %d %s, want %d", onFailure, path, got.Code, got.Body, c.code)
			}
		}
		lines := r.Logs.FilterMessage("issued a token without an audit event").FilterField(zap.String("client", "local"))
		if lines.Len() != c.logged {
			t.Errorf("%s: %d tokens are logged, want %d", onFailure, lines.Len(), c.logged)
		}
	}
}
