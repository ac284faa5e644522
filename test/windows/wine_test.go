//go:build wine

package windows

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// The command is kuberelay proxy, which finds the port by KUBECONFIG, as kubectl would.
func TestARun(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.RequireToken("token")
	s.Handle(pods, fakeapi.Text(http.StatusOK, "pods"))
	run := []string{"run", kubeconfig(t, s), "--read-only", "--"}

	p := start(t, "", append(run, "cmd", "/c", "echo %KUBERELAY_RUN%& exit 7")...)
	if _ = p.Wait(); p.Cmd.ProcessState.ExitCode() != 7 || strings.TrimSpace(p.Stdout.String()) != "fake --read-only" {
		t.Errorf("%v, want the command's exit code 7, and the limits", p.Cmd.ProcessState)
	}

	// Under Wine 8, the temporary directory cannot be deleted.
	check(t, start(t, "", append(run, "cmd", "/c", "exit 0")...).Wait())

	p = start(t, "", append(run, program(), "proxy", "--port=0", "--discover-servers=false")...)
	address, err := p.Address(patient(t), launch.Proxy)
	check(t, err)
	for method, want := range map[string]string{http.MethodGet: "pods", http.MethodDelete: "--read-only refuses"} {
		req, _ := http.NewRequest(method, "http://"+address+pods, nil)
		resp, err := http.DefaultClient.Do(req)
		check(t, err)
		body, _ := io.ReadAll(resp.Body)
		if resp.Body.Close(); !strings.Contains(string(body), want) {
			t.Errorf("%s: %s %s, want %q", method, resp.Status, body, want)
		}
	}
	if n := len(s.Requests(pods)); n != 1 {
		t.Errorf("the API server got %d requests, want only the GET", n)
	}
	stop := exec.Command("wineserver", "--kill") // ends both programs; the prefix is this test's own
	check(t, stop.Run())
}

// The first two tokens are about to expire, so each is renewed, which replaces the saved file. The
// second time, another process has that file open, as a kubectl that runs at the same time would.
func TestASavedLogin(t *testing.T) {
	issuer := fakeissuer.Start(t)
	issuer.Interval = 1
	var issued atomic.Int32
	issuer.Claims = func(claims map[string]any) {
		if issued.Add(1) <= 2 {
			claims["exp"] = time.Now().Add(29 * time.Second).Unix()
		}
	}
	begin := func(interactive string) *launch.Process {
		return start(t, `KUBERNETES_EXEC_INFO={"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","spec":{"interactive":`+interactive+`}}`,
			"login", "--browser=false", "--issuer="+issuer.URL, "--client-id="+fakeissuer.ClientID,
			"--certificate-authority-data="+base64.StdEncoding.EncodeToString(issuer.Authority()))
	}
	token := func(p *launch.Process) string {
		t.Helper()
		check(t, p.Wait())
		var credential struct{ Status struct{ Token string } }
		check(t, json.Unmarshal([]byte(p.Stdout.String()), &credential))
		if strings.Contains(p.Stderr.String(), "warning") {
			t.Fatalf("%s", p.Stderr)
		}
		return credential.Status.Token
	}
	token(begin("true"))
	token(begin("false"))

	saved := inLogins(t, "*.json")
	if len(saved) != 1 {
		t.Fatalf("the saved logins are %q, want one", saved)
	}
	holder := command(t, "cmd", "/c", "cmd /k echo open 2>>"+windowsPath(saved[0])) // the inner one ends with its input
	release, err := holder.StdinPipe()
	check(t, err)
	holding, err := launch.Start(holder)
	check(t, err)
	_, err = holding.Stdout.Line(patient(t), 0)
	check(t, err)
	renewing := begin("false")
	for seen, tick := 0, time.Tick(50*time.Millisecond); seen < 3; { // the new file waits for its rename
		select {
		case <-tick:
			seen += len(inLogins(t, ".*.json.*"))
		case <-renewing.Done():
			t.Fatalf("the login has not waited for the other process: %s", renewing.Stderr)
		}
	}
	release.Close()
	if renewed := token(renewing); token(begin("false")) != renewed || issued.Load() != 3 {
		t.Errorf("%d tokens were issued, want 3, of which the last is saved", issued.Load())
	}
}

// inLogins returns the files that match a pattern, in the directory of logins.
func inLogins(t *testing.T, pattern string) []string {
	files, err := filepath.Glob(filepath.Join(os.Getenv("WINEPREFIX"), "drive_c/users/*/AppData/Local/kuberelay/logins", pattern))
	check(t, err)
	return files
}
