package source

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/pkg/apis/clientauthentication"
	clientauthenticationv1 "k8s.io/client-go/pkg/apis/clientauthentication/v1"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"
)

const canary = "c4nary-s3cret-value"

// answer prints a credential with that status.
func answer(status string) string {
	return `echo '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":` + status + `}'`
}

// script returns a plugin that is a shell script.
func script(t *testing.T, body string) *execPlugin {
	t.Helper()
	path := filepath.Join(t.TempDir(), "plugin")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+body+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	p, err := newExecPlugin(&rest.Config{ExecProvider: &clientcmdapi.ExecConfig{
		Command: path, APIVersion: clientauthenticationv1.SchemeGroupVersion.String(), InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
	}})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestPluginAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		output string
		want   string // of the error; "": the token is tok
	}{
		"a token":                  {answer(`{"token":"tok"}`), ""},
		"a token that will expire": {answer(`{"token":"tok","expirationTimestamp":"2999-01-01T00:00:00Z"}`), ""},
		"an expired token":         {answer(`{"token":"tok","expirationTimestamp":"2001-01-01T00:00:00Z"}`), "the returned credential expired at 2001"},
		"an empty token":           {answer(`{"token":" "}`), "the token is empty"},
		"a token with a space":     {answer(`{"token":"` + canary + ` x"}`), "the token contains a space"},
		"nothing":                  {":", "the output (0 bytes) is not an ExecCredential"},
		"text":                     {"echo " + canary, "is not an ExecCredential"},
		"no status":                {answer("null"), "didn't return a status field"},
		"no credential":            {answer("{}"), "didn't return a token or cert/key pair"},
		"half a pair":              {answer(`{"clientCertificateData":"x"}`), "only certificate or key"},
		"an invalid pair":          {answer(`{"clientCertificateData":"x","clientKeyData":"` + canary + `"}`), ErrKeyPair.Error()},
		"another version":          {strings.Replace(answer(`{"token":"tok"}`), "io/v1", "io/v1beta1", 1), "returned version"},
		"a failure":                {"echo " + canary + " >&2; exit 3", "exit code 3: run the plugin by hand"},
		"too much":                 {"head -c 1100000 /dev/zero", "the output is larger than"},
	} {
		t.Run(name, func(t *testing.T) {
			credential, err := script(t, c.output).fetch(t.Context())
			switch {
			case c.want == "" && (err != nil || credential.Authorization.Reveal() != "Bearer tok"):
				t.Errorf("%v, %v", credential, err)
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), canary)):
				t.Errorf("error %v, want %q and nothing of the output", err, c.want)
			}
		})
	}
}

func TestMissingPlugin(t *testing.T) {
	p := script(t, ":")
	p.config.Command, p.config.InstallHint = "/missing/plugin", "get it\n  from example"
	if _, err := p.fetch(t.Context()); err == nil || err.Error() != "not installed: get it from example" {
		t.Errorf("error %v", err)
	}
	p.config.InstallHint = ""
	if _, err := p.fetch(t.Context()); err == nil || !strings.Contains(err.Error(), "not in PATH") {
		t.Errorf("error %v", err)
	}
}

func TestCertificateOfAPluginIsRenewedInTime(t *testing.T) {
	certPEM, keyPEM, err := cert.GenerateSelfSignedCertKey("alice", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	status := &clientauthentication.ExecCredentialStatus{ClientCertificateData: string(certPEM), ClientKeyData: string(keyPEM)}
	c, err := execCredential(status, time.Now(), false)
	if err != nil || c.Certificate == nil || c.Validity.RenewAt.IsZero() || !c.Validity.Until.IsZero() {
		t.Errorf("%+v, %v, want a renewal before the certificate expires, and no end", c, err)
	}
	if _, err := execCredential(status, time.Now().AddDate(10, 0, 0), false); err == nil || !strings.Contains(err.Error(), "the returned certificate expired at") {
		t.Errorf("ten years later: %v", err)
	}
}

func TestAnExpiredCredentialOfAPersonsPluginIsUsedBriefly(t *testing.T) {
	now := time.Now().Round(0)
	for _, left := range []time.Duration{-time.Hour, 0, time.Millisecond} {
		status := &clientauthentication.ExecCredentialStatus{Token: "tok", ExpirationTimestamp: &metav1.Time{Time: now.Add(left)}}
		c, err := execCredential(status, now, true)
		if want := (Validity{RenewAt: now.Add(briefRenew), Until: now.Add(briefUse), Expiry: now.Add(left)}); err != nil || c.Validity != want {
			t.Errorf("with %v left: %+v, %v, want %+v", left, c, err, want)
		}
	}
}

func TestPluginPolicy(t *testing.T) {
	p := script(t, answer(`{"token":"tok"}`))
	command := p.config.Command
	allowlist := func(commands ...string) clientcmdapi.PluginPolicy {
		policy := clientcmdapi.PluginPolicy{PolicyType: clientcmdapi.PluginPolicyAllowlist}
		for _, c := range commands {
			policy.Allowlist = append(policy.Allowlist, clientcmdapi.AllowlistEntry{Command: c})
		}
		return policy
	}
	for name, c := range map[string]struct {
		policy clientcmdapi.PluginPolicy
		allow  bool
	}{
		"allow all":             {clientcmdapi.PluginPolicy{PolicyType: clientcmdapi.PluginPolicyAllowAll}, true},
		"deny all":              {clientcmdapi.PluginPolicy{PolicyType: clientcmdapi.PluginPolicyDenyAll}, false},
		"listed":                {allowlist("/x/y", command), true},
		"the same name, listed": {allowlist("/x/" + filepath.Base(command)), false},
		"another one listed":    {allowlist("aws"), false},
	} {
		p.config.PluginPolicy = c.policy
		_, err := p.fetch(t.Context())
		if (err == nil) != c.allow || err != nil && !strings.Contains(err.Error(), "the plugin is not allowed") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestInteractivePlugin(t *testing.T) {
	for name, c := range map[string]struct {
		mode       clientcmdapi.ExecInteractiveMode
		tty, inUse bool
		want       bool
		err        string
	}{
		"never":                             {clientcmdapi.NeverExecInteractiveMode, true, false, false, ""},
		"if available, on a terminal":       {clientcmdapi.IfAvailableExecInteractiveMode, true, false, true, ""},
		"if available, without":             {clientcmdapi.IfAvailableExecInteractiveMode, false, false, false, ""},
		"if available, standard input used": {clientcmdapi.IfAvailableExecInteractiveMode, true, true, false, ""},
		"always, on a terminal":             {clientcmdapi.AlwaysExecInteractiveMode, true, false, true, ""},
		"always, without":                   {clientcmdapi.AlwaysExecInteractiveMode, false, false, false, "the plugin needs a terminal"},
		"always, standard input used":       {clientcmdapi.AlwaysExecInteractiveMode, true, true, false, "which is in use"},
	} {
		t.Run(name, func(t *testing.T) {
			runs := filepath.Join(t.TempDir(), "runs")
			p := script(t, `printf %s "$KUBERNETES_EXEC_INFO" > `+runs+"; "+answer(`{"token":"tok"}`))
			p.config.InteractiveMode, p.config.StdinUnavailable, p.tty = c.mode, c.inUse, terminal{stdinTTY: c.tty}
			_, err := p.fetch(t.Context())
			info, _ := os.ReadFile(runs)
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) || len(info) > 0 {
					t.Errorf("error %v, want %q; it ran with %q", err, c.err, info)
				}
				return
			}
			if err != nil || string(info) != p.info[c.want] {
				t.Errorf("%v; KUBERNETES_EXEC_INFO is %s, want %s", err, info, p.info[c.want])
			}
		})
	}
}

func TestPluginsStandardErrorGoesOnlyToATerminal(t *testing.T) {
	for _, tty := range []bool{true, false} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		p := script(t, "echo "+canary+" >&2; exit 3")
		p.tty = terminal{stderr: w, stderrTTY: tty}
		if _, err := p.fetch(t.Context()); err == nil {
			t.Error("the plugin did not fail")
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		shown, err := io.ReadAll(r)
		if err := errors.Join(err, r.Close()); err != nil {
			t.Fatal(err)
		}
		if got := bytes.Contains(shown, []byte(canary)); got != tty {
			t.Errorf("on a terminal: %t, shown: %t (%q)", tty, got, shown)
		}
	}
}

// fifo makes a named pipe.
func fifo(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestHangingPluginIsKilledWithItsChildren(t *testing.T) {
	held := fifo(t) // for writing, by the plugin and its child
	p := script(t, "exec 3>"+held+"; echo started >&3; sleep 600 & wait")
	ctx, cancel := context.WithCancelCause(t.Context())
	failed := make(chan error, 1)
	go func() {
		_, err := p.fetch(ctx)
		failed <- err
	}()
	f, err := os.Open(held)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	lines := bufio.NewReader(f)
	if _, err := lines.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	cancel(errors.New("no response within 1m0s"))
	if err := <-failed; err == nil || !strings.Contains(err.Error(), "stopped: no response within 1m0s") {
		t.Errorf("error = %v", err)
	}
	if _, err := lines.ReadString('\n'); err != io.EOF { // which comes once nobody can write
		t.Errorf("read: %v", err)
	}
}

func TestFailedLoginWithoutATerminalSaysWhatToDo(t *testing.T) {
	p := script(t, "exit 1")
	if _, err := p.fetch(t.Context()); err == nil || errors.As(err, new(needsLoginError)) {
		t.Errorf("another plugin: error = %v", err)
	}
	for _, name := range []string{"kuberelay", "kuberelay.exe"} {
		own := filepath.Join(t.TempDir(), name)
		if err := os.Rename(p.config.Command, own); err != nil {
			t.Fatal(err)
		}
		p.config.Command, p.config.Args = own, []string{"login"}
		if _, err := p.fetch(t.Context()); !errors.As(err, new(needsLoginError)) || !strings.Contains(err.Error(), "run kuberelay login in a terminal") {
			t.Errorf("error = %v", err)
		}
	}
}

func TestPluginThatLeavesAChildBehindIsNotWaitedFor(t *testing.T) {
	end := fifo(t)
	p := script(t, "(read line < "+end+") & "+answer(`{"token":"tok"}`)) // the child keeps standard output open
	began := time.Now()
	c, err := p.fetch(t.Context())
	if err != nil || c.Authorization.Reveal() != "Bearer tok" {
		t.Errorf("fetch = %v, want the token", err)
	}
	if took := time.Since(began); took < execWaitDelay {
		t.Errorf("returned after %v: the child did not keep the output open", took)
	}
	if err := os.WriteFile(end, []byte("end\n"), 0o600); err != nil { // which waits for the child
		t.Fatal(err)
	}
}

func TestSettingsThatAreRefused(t *testing.T) {
	for want, change := range map[string]func(*clientcmdapi.ExecConfig){
		`invalid apiVersion "v2"`:     func(c *clientcmdapi.ExecConfig) { c.APIVersion = "v2" },
		"the command is missing":      func(c *clientcmdapi.ExecConfig) { c.Command = "" },
		"invalid plugin policy":       func(c *clientcmdapi.ExecConfig) { c.PluginPolicy.PolicyType = "Some" },
		`unknown interactiveMode: ""`: func(c *clientcmdapi.ExecConfig) { c.InteractiveMode = "" },
	} {
		config := *script(t, ":").config
		change(&config)
		if _, err := newExecPlugin(&rest.Config{ExecProvider: &config}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestPluginOfADaemon(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", "the daemon's")
	path := script(t, `[ -z "$NOTIFY_SOCKET" ] || exit 9; `+answer(`{"token":"'"$TOKEN"'"}`)).config.Command
	u, err := Plugin(path, nil, map[string]string{"TOKEN": "tok"})
	if err != nil {
		t.Fatal(err)
	}
	if u.Timeout != DaemonTimeout || u.Kind != "exec plugin "+path {
		t.Errorf("timeout %v of %s", u.Timeout, u.Kind)
	}
	if c, err := u.Fetch(t.Context()); err != nil || c.Authorization.Reveal() != "Bearer tok" {
		t.Errorf("%v, %v", c, err)
	}
}

func TestAConfiguredPluginMayPrintEitherVersion(t *testing.T) {
	for version, accepted := range map[string]bool{"v1": true, "v1beta1": true, "v1alpha1": false} {
		output := `{"apiVersion":"client.authentication.k8s.io/` + version + `","kind":"ExecCredential","status":{"token":"t"}}`
		user, err := Plugin("echo", []string{output}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := user.Fetch(t.Context()); (err == nil) != accepted {
			t.Errorf("%s: %v", version, err)
		}
	}
}
