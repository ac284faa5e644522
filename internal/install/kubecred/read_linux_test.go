package kubecred

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
)

// layOut runs a script in a new directory. There, home belongs to the user nobody, and private to root.
func layOut(t *testing.T, script string) (dir string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "kr") // the user must be able to enter it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	cmd := exec.Command("sh", "-ec", `chmod 755 .; umask 077; mkdir home private; mkdir -m 755 private/cwd
echo own > home/token; echo canary > private/cwd/token; chmod 644 private/cwd/token
k() { echo "{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
  clusters: [{name: c, cluster: {$3}}], users: [{name: u, user: {$2}}]}" | sed '1s/^/---\n/' > "$1"; }
k private/k 'token: canary'
`+script+"\nchown -Rh nobody home")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Chdir(dir + "/private/cwd")
	return dir
}

func TestRootReadsOnlyWhatTheUserCanRead(t *testing.T) {
	if os.Geteuid() != 0 {
		return // only root can open files as another user
	}
	const denied = "permission denied. Have that user save the output of kubectl config view --flatten --minify"
	for name, c := range map[string]struct{ script, path, refusal string }{
		"the user's own files":            {"k home/k 'tokenFile: token'", "home/k", ""},
		"root's copy":                     {"k private/k 'token: own'", "private/k", ""},
		"root's link to root's copy":      {"k private/k 'token: own'; ln -s private/k l", "l", ""},
		"the user's file, moved by root":  {"k private/k 'token: own'; chown nobody private/k", "private/k", ""},
		"a third user's kubeconfig":       {"k k 'token: canary'; chown 61234 k", "k", denied},
		"a link to a kubeconfig":          {"ln -s ../private/k home/k", "home/k", denied},
		"a link to a directory":           {"ln -s ../private home/d", "home/d/k", denied},
		"the user's link, moved by root":  {"ln -s private/k l; chown -h nobody l", "l", denied},
		"a hard link in a sticky place":   {"mkdir -m 1777 tmp; ln private/k tmp/k", "tmp/k", denied},
		"a directory that a group writes": {"chmod 770 private", "private/k", denied},
		"somebody else's token":           {"k home/k 'tokenFile: ../private/cwd/token'", "home/k", denied},
		"the same in root's copy":         {"k private/k 'tokenFile: cwd/token'", "private/k", denied},
		"somebody else's key":             {"k home/k 'client-key: ../private/k'", "home/k", denied},
		"somebody else's CA":              {"k home/k 'token: own' 'certificate-authority: ../private/k'", "home/k", denied},
		"root's working directory":        {"k home/k 'tokenFile: /proc/self/cwd/token'", "home/k", denied},
		"a syntax error":                  {`printf 'users:\n\t- a' > home/k`, "home/k", "near line 2"},
		"omitted data":                    {"k home/k 'client-key-data: DATA+OMITTED!'", "home/k", "not base64"},
		"another kind":                    {"echo 'kind: Pod' > home/k", "home/k", "not Config"},
		"a named pipe":                    {"mkfifo home/k", "home/k", "not a regular file"},
		"a huge file":                     {"truncate -s 1G home/k", "home/k", "larger than 16 MiB"},
	} {
		t.Run(name, func(t *testing.T) {
			var got *Credential
			source, err := FromUser(t.Context(), "nobody", layOut(t, c.script)+"/"+c.path, "")
			if err == nil {
				got, err = source.Credential()
			}
			if c.refusal == "" && (err != nil || got.token.Reveal() != "own") ||
				c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)) {
				t.Errorf("got %v, %v, want the refusal %q", got, err, c.refusal)
			}
		})
	}
	t.Run("a kubeconfig that the operator has borrowed", func(t *testing.T) {
		dir := layOut(t, "k home/k 'tokenFile: ../private/cwd/token'")
		rules := &clientcmd.ClientConfigLoadingRules{ExplicitPath: dir + "/home/k"}
		source, err := FromOperator(clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{}), "")
		if err == nil {
			_, err = source.Credential()
		}
		if err == nil || !strings.Contains(err.Error(), denied) {
			t.Error(err)
		}
	})
}

func TestAKubeconfigWithoutAnAccountOpensNoOtherFile(t *testing.T) {
	dir := t.TempDir()
	for user, refusal := range map[string]string{"token: own": "", "tokenFile: k": "is not opened for a user without a Unix account"} {
		text := "---\n{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}], clusters: [{name: c, cluster: {}}], " +
			"users: [{name: u, user: {" + user + "}}]}"
		if err := os.WriteFile(dir+"/k", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		source, err := FromFlattened(dir+"/k", "")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := source.Credential(); (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
			t.Errorf("%s: %v", user, err)
		}
	}
	if _, err := FromFlattened(dir+"/missing", ""); !os.IsNotExist(err) {
		t.Error(err)
	}
}

func TestALinkToAKubeconfigWithoutAnAccountReachesNoSecretOfRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		return // only root can open files as another user
	}
	for script, refusal := range map[string]string{
		"ln -s ../private/k home/k":                               "permission denied",
		"k home/k 'token: own'; chmod 666 home/k; chmod 777 home": "several users control",
	} {
		_, err := FromFlattened(layOut(t, script)+"/home/k", "")
		if err == nil || !regexp.MustCompile(refusal).MatchString(err.Error()) {
			t.Errorf("%s: %v", script, err)
		}
	}
}
