package cli

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

// person runs commands that find in their kubeconfig where to log in.
type person struct {
	t      *testing.T
	issuer *fakeissuer.Issuer
	home   string
}

func newPerson(t *testing.T) *person {
	t.Helper()
	p := &person{t: t, issuer: fakeissuer.Start(t), home: t.TempDir()}
	p.issuer.Interval = 1
	write(t, filepath.Join(p.home, "config"), fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c,
contexts: [{name: c, context: {user: u}}, {name: second, context: {user: second}}, {name: other, context: {user: nobody}}, {name: broken, context: {user: broken}}],
users: [{name: u, user: {exec: {apiVersion: client.authentication.k8s.io/v1, command: kuberelay, args: [login, "--issuer=%s", --client-id=kuberelay, "--certificate-authority-data=%s"]}}},
{name: second, user: {exec: {command: kuberelay, args: [login, "--issuer=https://second", --client-id=kuberelay]}}},
{name: broken, user: {exec: {apiVersion: client.authentication.k8s.io/v1, command: kuberelay, args: [login, --color]}}}]}`,
		p.issuer.URL, base64.StdEncoding.EncodeToString(p.issuer.Authority())))
	return p
}

func (p *person) command(info string, args ...string) *exec.Cmd {
	p.issuer.Calls("") // Its lock orders the test's changes to the issuer before the command's calls.
	cmd := programCommand(p.t, "kuberelay", args...)
	cmd.Env = append(cmd.Env, "HOME="+p.home, "XDG_CACHE_HOME="+p.home, "KUBECONFIG="+filepath.Join(p.home, "config"), "KUBERNETES_EXEC_INFO="+info)
	return cmd
}

// byHand runs a command on a terminal, and returns what that shows.
func (p *person) byHand(args ...string) string {
	p.t.Helper()
	terminal, side := pty(p.t)
	cmd := p.command("", args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = side, side, side
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	side.Close()
	var shown strings.Builder
	for lines := bufio.NewScanner(terminal); lines.Scan(); { // until the command has ended
		shown.WriteString(lines.Text() + "\n")
	}
	if err := cmd.Wait(); err != nil {
		p.t.Fatalf("%v: %s", err, &shown)
	}
	return shown.String()
}

// pty returns the two sides of a pseudo-terminal.
func pty(t *testing.T) (terminal, program *os.File) {
	t.Helper()
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	number, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPTN)
	if err = errors.Join(err, unix.IoctlSetPointerInt(int(terminal.Fd()), unix.TIOCSPTLCK, 0)); err != nil {
		t.Fatal(err)
	}
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	return terminal, program
}

// token returns the ID token that the command gives client-go.
func (p *person) token(info string) string {
	p.t.Helper()
	r := execute(p.t, p.command(info, "login"))
	var got struct {
		Kind   string
		Status struct{ Token, ExpirationTimestamp string }
	}
	if err := json.Unmarshal([]byte(r.stdout), &got); err != nil || r.code != 0 || got.Kind != "ExecCredential" || got.Status.Token == "" || got.Status.ExpirationTimestamp == "" {
		p.t.Fatalf("%+v, %v, want an ExecCredential and nothing else", r, err)
	}
	return got.Status.Token
}

func TestLoginForKubectl(t *testing.T) {
	p := newPerson(t)
	if r := execute(t, p.command(withNobody, "login")); r.code != command.ExitFailure || r.stdout != "" || r.stderr != "error: not logged in to "+p.issuer.URL+": run kuberelay login in a terminal, then try again\n" {
		t.Errorf("%+v, want what to do", r)
	}
	token := p.token(withPerson)
	if p.token(withNobody) != token || p.token("") != token {
		t.Error("another token, want the one that is kept")
	}
	if out := p.byHand("logout"); !strings.Contains(out, "Logged out from "+p.issuer.URL+".") {
		t.Errorf("logout: %s", out)
	}
	if r := execute(t, p.command("", "logout")); r.stdout != "You were not logged in to "+p.issuer.URL+".\n" {
		t.Errorf("logout: %+v", r)
	}
}

func TestLoginByHand(t *testing.T) {
	p := newPerson(t)
	for range 2 {
		out := p.byHand("login")
		if !strings.Contains(out, "enter the code ABCD-EFGH") || !strings.Contains(out, "Logged in to "+p.issuer.URL+" as alice@example.org.") || strings.Contains(out, "eyJ") {
			t.Errorf("the terminal shows %s", out)
		}
	}
	if n := p.issuer.Calls("/device"); n != 2 {
		t.Errorf("%d logins, want a new one each time", n)
	}
	p.issuer.NoRefresh.Store(true)
	if out := p.byHand("login"); !strings.Contains(out, "the issuer gave no refresh token") {
		t.Errorf("the terminal shows %s", out)
	}
}

func TestLoginByHandNeedsNoTerminal(t *testing.T) {
	p := newPerson(t)
	logIn := func(args ...string) {
		t.Helper()
		cmd := p.command("", append([]string{"login"}, args...)...)
		cmd.Env = append(cmd.Env, "BROWSER=true", "WSL_DISTRO_NAME=Ubuntu") // whose browser would be refused
		if r := execute(t, cmd); r.code != 0 || !strings.Contains(r.stderr, "enter the code") || r.stdout != "Logged in to "+p.issuer.URL+" as alice@example.org.\n" {
			t.Errorf("%q: %+v", args, r)
		}
	}
	logIn()
	saved, _ := filepath.Glob(filepath.Join(p.home, "kuberelay", "logins", "*.json"))
	write(t, saved[0], "damaged")
	logIn()
	p.token(withNobody)
}

func TestTheAdviceToLogInNamesTheRightLogin(t *testing.T) {
	p := newPerson(t)
	for issuer, want := range map[string]string{"https://second": "run kuberelay login --context=second in a terminal", "https://third": "with this program's --kubeconfig and --context"} {
		if r := execute(t, p.command(withNobody, "login", "--issuer="+issuer, "--client-id=kuberelay")); !strings.Contains(r.stderr, want) {
			t.Errorf("%+v, want %q", r, want)
		}
	}
}

func TestLoginSaysWhatIsMissing(t *testing.T) {
	p := newPerson(t)
	open := filepath.Join(p.home, "secret")
	write(t, open, "hunter2")
	if err := os.Chmod(open, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--issuer=https://x"}, "--issuer and --client-id are both needed"},
		{[]string{"--context=missing"}, `no context "missing": name another one with --context, or the issuer`},
		{[]string{"--context=other"}, `context "other" of the kubeconfig does not use kuberelay login`},
		{[]string{"--context=broken"}, `user "broken" of the kubeconfig: unknown flag: --color`},
		{[]string{"--kubeconfig=/nonexistent/config"}, "no such file"},
		{[]string{"--issuer=https://x", "--client-id=y", "--certificate-authority-data=eA=="}, "no certificate in PEM"},
		{[]string{"--issuer=https://x", "--client-id=y", "--client-secret-file=" + open}, "(mode 0644): run chmod 600"},
		{[]string{"--issuer=http://x", "--client-id=y"}, "must be an https URL"},
	} {
		for _, name := range []string{"login", "logout"} {
			r := execute(t, p.command("", append([]string{name}, c.args...)...))
			if strings.HasPrefix(c.args[0], "--issuer=http:") {
				r = execute(t, p.command(withPerson, append([]string{"login"}, c.args...)...))
			}
			if r.code != command.ExitFailure || r.stdout != "" || !strings.Contains(r.stderr, c.want) || strings.Contains(r.stderr, "hunter2") {
				t.Errorf("%s %q: %+v, want %q", name, c.args, r, c.want)
			}
		}
	}
	cmd := p.command("", "login")
	cmd.Env = append(cmd.Env, "HOME=", "XDG_CACHE_HOME=")
	if r := execute(t, cmd); !strings.Contains(r.stderr, "no directory for logins") {
		t.Errorf("%+v, want what is missing", r)
	}
}

func TestFlagsByHandGoBeforeTheKubeconfig(t *testing.T) {
	p := newPerson(t)
	write(t, filepath.Join(p.home, "secret"), "\ufeffhunter2\r\n")
	if err := os.Chmod(filepath.Join(p.home, "secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	p.issuer.Document = func(d map[string]any) { d["token_endpoint_auth_methods_supported"] = []string{"client_secret_post"} }
	p.issuer.Token = func(_ http.ResponseWriter, form url.Values) bool {
		if got := form.Get("client_secret"); got != "hunter2" {
			t.Errorf("the secret is %q", got)
		}
		return false
	}
	if out := p.byHand("login", "--client-secret-file=~/secret", "--scope=other"); !strings.Contains(out, "--scope is ignored without --issuer") {
		t.Errorf("the terminal shows %s", out)
	}
	p.token(withNobody) // which finds that login
}

// TestASignalDoesNotLoseARefreshToken: Ctrl-C reaches kubectl's plugin, too.
func TestASignalDoesNotLoseARefreshToken(t *testing.T) {
	p := newPerson(t)
	p.issuer.Claims = func(c map[string]any) { c["exp"] = time.Now().Add(25 * time.Second).Unix() } // so each run renews it
	asked, signaled := make(chan struct{}), make(chan struct{})
	var once sync.Once
	p.issuer.Token = func(_ http.ResponseWriter, form url.Values) bool {
		if form.Has("refresh_token") {
			once.Do(func() { close(asked); <-signaled })
		}
		return false
	}
	p.token(withPerson)
	cmd := p.command(withNobody, "login")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	<-asked
	err := cmd.Process.Signal(os.Interrupt)
	close(signaled)
	if _ = cmd.Wait(); err != nil { // which fails, unless the answer was faster than the signal
		t.Fatal(err)
	}
	p.token(withNobody)
}

func TestAProxyWatchesTheFileThatLoginWrites(t *testing.T) {
	p := newPerson(t)
	token := p.token(withPerson)
	t.Setenv("XDG_CACHE_HOME", p.home)
	own := []string{"login", "--issuer=" + p.issuer.URL, "--client-id=kuberelay"}
	saved := func(args ...string) string {
		return connection.SavedLoginOf(&rest.Config{ExecProvider: &api.ExecConfig{Args: args}})
	}
	if text, err := os.ReadFile(saved(own...)); !strings.Contains(string(text), `"idToken":"`+token+`"`) || !strings.Contains(string(text), `"since":"2`) {
		t.Errorf("the file lacks the token or the time of the login: %v", err)
	}
	for _, other := range [][]string{nil, {"get-token"}, {"login"}, {"login", "--proxy=x"}, append(own, "oidc"), append(own, "--callback-port=-1")} {
		if path := saved(other...); path != "" {
			t.Errorf("the plugin with %q has the file %s", other, path)
		}
	}
	p.issuer.Calls("/device") // the count begins anew
	for _, damaged := range []string{"", "{}", "null", `{"idToken":"`} {
		write(t, saved(own...), damaged)
		if r := execute(t, p.command(withPerson, "login")); r.code != command.ExitFailure || p.issuer.Calls("/device") > 0 {
			t.Errorf("with the file %q: %+v, want an error and no new login", damaged, r)
		}
	}
}
