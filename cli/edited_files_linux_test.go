//go:build slow

package cli

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/cli/internal/command"
)

func TestCommandsKeepWhatTheyDoNotManage(t *testing.T) {
	// Each column checks the files that it selects. A command without such files has no cell there.
	columns := []struct {
		name  string
		files func(*editor) []string
		check func(*testing.T, editor, []string)
	}{
		{"comments", editedFiles(".yaml", "authority.crt"), keepsComments},
		{"unusual YAML", editedFiles("config.yaml", "kubeconfig"), keepsUnusualYAML},
		{"unmanaged fields", editedFiles(".yaml", "kubeconfig"), keepsFields},
		{"owner and mode", func(e *editor) []string { return e.edits }, keepsOwnerAndMode},
		{"a symbolic link", func(e *editor) []string { return e.edits }, keepsLinks},
		{"a second instance", secondConfiguration, keepsAnotherInstance},
		{"an edit in between", contestedFile, keepsAnEditInBetween},
		{"a closed output", func(e *editor) []string { return slices.Concat(e.edits, e.deletes) }, survivesAClosedOutput},
	}
	for _, name := range slices.Sorted(maps.Keys(editingCommands)) {
		t.Run(name, func(t *testing.T) {
			e := &editor{dir: t.TempDir(), network: loopbackNetwork(t)}
			editingCommands[name](t, e)
			prepared := e.files(t)
			for _, column := range columns {
				if files := column.files(e); len(files) > 0 {
					e.restore(t, prepared)
					t.Run(column.name, func(t *testing.T) { column.check(t, *e, files) })
				}
			}
		})
	}
}

type savedFile struct {
	Text     string
	Mode     fs.FileMode
	UID, GID uint32
}

func (e *editor) files(t *testing.T) map[string]savedFile {
	t.Helper()
	all := map[string]savedFile{}
	noError(t, fs.WalkDir(os.DirFS(e.dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if info, _ := os.Stat(e.path(name)); info != nil && info.Mode().IsRegular() {
			owner := info.Sys().(*syscall.Stat_t)
			all[name] = savedFile{read(t, e.path(name)), info.Mode(), owner.Uid, owner.Gid}
		}
		return err
	}))
	return all
}

func (e *editor) restore(t *testing.T, files map[string]savedFile) {
	noError(t, os.RemoveAll(e.dir))
	for name, f := range files {
		noError(t, os.MkdirAll(filepath.Dir(e.path(name)), 0o755))
		noError(t, os.WriteFile(e.path(name), []byte(f.Text), f.Mode))
	}
}

// editedFiles selects files by the ends of their names.
func editedFiles(suffixes ...string) func(*editor) []string {
	return func(e *editor) (names []string) {
		for _, name := range e.edits {
			if name != e.overwrites && slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(name, s) }) {
				names = append(names, name)
			}
		}
		return names
	}
}

// keepsComments puts a comment above each section, each item of a section, and each certificate.
func keepsComments(t *testing.T, e editor, files []string) {
	path := e.path(files[0])
	var text strings.Builder
	var comments []string
	for line := range strings.Lines(read(t, path)) {
		if line[0] != ' ' && strings.Contains(line, ":") || strings.Contains(line, "-BEGIN") {
			comment := fmt.Sprintf("# note %d\n", len(comments))
			comments = append(comments, comment)
			text.WriteString(comment)
		}
		text.WriteString(line)
	}
	write(t, path, text.String())
	e.succeed(t)
	for _, comment := range comments {
		if !strings.Contains(read(t, path), comment) {
			t.Errorf("%q is lost", comment)
		}
	}
}

const unusualExec = `
    exec:
      command: /bin/true
      args:
      - >
        first
          indented
        last
      - |2+
          indented

      - 'it''s

        # no comment'
      - "no"
      - "010"
`

// entryNamed returns the first mapping with a name in a YAML file's lists.
func entryNamed(t *testing.T, path, name string) map[string]any {
	var file map[string]any
	noError(t, yaml.Unmarshal([]byte(read(t, path)), &file))
	for _, section := range file {
		list, _ := section.([]any)
		for _, item := range list {
			if entry, _ := item.(map[string]any); entry["name"] == name {
				return entry
			}
		}
	}
	t.Fatalf("%s has no entry %s", path, name)
	return nil
}

func keepsUnusualYAML(t *testing.T, e editor, files []string) {
	arguments := func() (all []any) {
		for _, name := range files {
			entry := entryNamed(t, e.path(name), "unusual")
			if user, ok := entry["user"].(map[string]any); ok {
				entry = user
			}
			all = append(all, entry["exec"].(map[string]any)["args"])
		}
		return all
	}
	add := strings.NewReplacer("\ncredentials:", "\n'credentials':\n-   name: unusual"+unusualExec,
		"\nusers:", "\n'users':\n- name: unusual\n  user:"+unusualExec)
	for _, name := range files {
		text := "\ufeff---\n" + add.Replace(read(t, e.path(name))) + "...\n"
		write(t, e.path(name), strings.ReplaceAll(text, "\n", "\r\n"))
	}
	before := arguments()
	e.succeed(t)
	if diff := cmp.Diff(before, arguments()); diff != "" {
		t.Error(diff)
	}
}

// addFields gives each entry of a kubeconfig values that no command manages.
func addFields(k *api.Config) {
	note := &runtime.Unknown{Raw: []byte(`{"by":"me"}`), ContentType: runtime.ContentTypeJSON}
	k.Extensions["note"] = note
	k.AuthInfos["mine"] = &api.AuthInfo{Token: "mine", Extensions: map[string]runtime.Object{}}
	for name, c := range k.Clusters {
		if name != "dev" { // clusters add creates it
			c.DisableCompression = true
			c.MinConnectionPoolSize = 4
			c.Extensions["note"] = note
		}
	}
	for name, c := range k.Contexts {
		if name != "dev" {
			c.Namespace = "mine"
		}
	}
	for _, user := range k.AuthInfos {
		user.Extensions["note"] = note
		if user.Exec != nil {
			user.Exec.Env = []api.ExecEnvVar{{Name: "LANG", Value: "C"}}
		}
	}
}

func keepsFields(t *testing.T, e editor, files []string) {
	lines := map[string]string{"config.yaml": "webhook: {urlFile: /nonexistent/url}\n", "host.yaml": "nodeName: \"mine\"\n"}
	add := func() {
		for _, name := range files {
			if text := read(t, e.path(name)); lines[name] == "" {
				changeKubeconfig(t, e.path(name), addFields)
			} else if !strings.Contains(text, lines[name]) {
				write(t, e.path(name), text+lines[name])
			}
		}
	}
	add()
	e.succeed(t)
	after := e.files(t)
	add()
	if diff := cmp.Diff(e.files(t), after); diff != "" {
		t.Errorf("values are lost:\n%s", diff)
	}
}

func keepsOwnerAndMode(t *testing.T, e editor, files []string) {
	owner := os.Geteuid()
	if os.Geteuid() == 0 {
		if e.args[0] != "users" || !e.prints { // to print roles, it loads the secrets as the daemon's user
			owner = 61234
		}
		for name, f := range e.files(t) {
			ofOperator := e.api != nil && (f.Mode != 0o600 || name == "authority.key")
			noError(t, os.Chown(e.path(name), -1, 61235))
			if !ofOperator && !strings.HasPrefix(name, "kuberelay/logins") {
				noError(t, os.Chown(e.path(name), owner, -1))
			}
		}
	}
	for _, name := range files {
		noError(t, os.Chmod(e.path(name), 0o700))
	}
	before := e.files(t)
	e.succeed(t)
	for name, got := range e.files(t) {
		if strings.HasPrefix(name, "kuberelay/logins") { // tokens belong to whoever has logged in
			continue
		}
		want, existed := before[name]
		want.Text = got.Text
		if existed && got != want {
			t.Errorf("%s: %s", name, cmp.Diff(want, got))
		}
		if !existed && got.Mode == 0o600 && int(got.UID) != owner {
			t.Errorf("the new secret %s belongs to %d, and the others to %d", name, got.UID, owner)
		}
	}
}

func keepsLinks(t *testing.T, e editor, files []string) {
	for _, name := range files {
		target := filepath.Join(t.TempDir(), "target")
		noError(t, os.Rename(e.path(name), target))
		noError(t, os.Symlink(target, e.path(name)))
	}
	e.succeed(t)
	for _, name := range files {
		_, err := os.Readlink(e.path(name))
		noError(t, err)
	}
}

func secondConfiguration(e *editor) []string {
	if e.api == nil {
		return nil
	}
	return []string{"lab.yaml"}
}

// keepsAnotherInstance adds an instance that has a cluster of its own, and uses what the command would delete.
func keepsAnotherInstance(t *testing.T, e editor, files []string) {
	text := fmt.Sprintf(`apiVersion: kuberelay/v1alpha1
kind: Configuration
listeners: [{name: lab, address: "127.0.0.1:7000", mode: single, cluster: lab}]
clusters:
- {name: lab, kubeconfig: {path: %q}}
`, e.path("lab.kubeconfig"))
	if len(e.deletes) > 0 {
		text += fmt.Sprintf("- {name: shared, kubeconfig: {path: %q}}\n", e.path(e.deletes[0]))
	}
	write(t, e.path(files[0]), text)
	write(t, e.path("lab.token"), "lab")
	write(t, e.path("lab.kubeconfig"), strings.ReplaceAll(read(t, e.path("prod.kubeconfig")), "prod", "lab"))
	changeKubeconfig(t, e.path("kubeconfig"), func(k *api.Config) { k.Clusters["lab"] = &api.Cluster{Server: "https://127.0.0.1:7000"} })
	e.deletes = nil
	before := e.files(t)
	e.succeed(t)
	entryNamed(t, e.path("kubeconfig"), "lab")
	for name, f := range e.files(t) {
		if strings.HasPrefix(name, "lab.") && f != before[name] {
			t.Errorf("%s has changed", name)
		}
	}
}

// contestedFile selects the file that a command reads first, and relies on until it commits.
func contestedFile(e *editor) []string {
	switch {
	case slices.Contains(e.args, "--remove"): // it edits the kubeconfig before it waits for anything
		return nil
	case e.api == nil, e.args[0] == "hosts":
		return e.edits
	}
	return []string{"config.yaml"}
}

// replaceAfterRead moves path.next into place just after a command has opened path: for an operator's
// command, under its lock. Until then, the file is a named pipe that yields its old content.
func (e *editor) replaceAfterRead(t *testing.T, path string) (stop func()) {
	old := read(t, path)
	newPipe := func() {
		syscall.Mkfifo(path+".pipe", 0o600)
		os.Rename(path+".pipe", path)
	}
	newPipe()
	var last atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		for !last.Load() {
			w, _ := os.OpenFile(path, os.O_WRONLY, 0)
			if _, err := os.Stat(e.path(".lock")); err == nil || e.api == nil {
				last.Store(true)
				os.Rename(path+".next", path)
			} else {
				newPipe()
			}
			w.WriteString(old)
			w.Close()
		}
	}()
	return func() {
		last.Store(true)
		r, _ := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		<-done
		r.Close()
	}
}

func keepsAnEditInBetween(t *testing.T, e editor, files []string) {
	path := e.path(files[0])
	addition := map[string]string{
		"config.yaml": "# meanwhile\n", "host.yaml": "nodeName: meanwhile\n",
		"kubeconfig": "extensions: [{name: meanwhile, extension: {}}]\n",
	}
	want := e.files(t)
	edited := want[files[0]]
	edited.Text += addition[files[0]]
	want[files[0]] = edited
	noError(t, os.WriteFile(path+".next", []byte(edited.Text), edited.Mode))
	stop := func() {}
	if e.args[0] != "autostart" {
		stop = e.replaceAfterRead(t, path)
	}
	r := e.run(t)
	stop()
	if _, err := os.Stat(path + ".next"); err == nil {
		t.Fatalf("the file was not edited: %+v", r)
	}
	if e.api == nil || e.args[0] == "hosts" && e.prints { // it reads the file again just before it writes
		e.wantApplied(t, want)
	} else {
		code := command.ExitFailure
		if e.args[0] == "hosts" && e.args[1] == "remove" { // the daemon has removed the host, so it only warns
			code = 0
		}
		if r.code != code || !strings.Contains(r.stderr, files[0]+" was changed") {
			t.Fatalf("exit code %d: %s", r.code, r.stderr)
		}
		if diff := cmp.Diff(want, e.files(t)); diff != "" {
			t.Error(diff)
		}
		if e.overwrites == "" {
			e.succeed(t)
		} else if r := e.run(t); r.code != command.ExitFailure || !strings.Contains(r.stderr, "its version of") {
			t.Errorf("the edit is not reported as kept: %+v", r)
		}
	}
	if !strings.Contains(read(t, path), "meanwhile") {
		t.Error("the edit is lost")
	}
}

// runInto returns the command's exit code. Only a process can get SIGPIPE, but it is slow to start, so hosts add
// stands for the operator's commands that share command.RollBackOnSignal.
func (e *editor) runInto(t *testing.T, stdout, stderr *os.File) int {
	if e.api != nil && e.args[0] != "hosts" {
		return Run(append([]string{"kuberelay"}, e.args...), stdout, stderr)
	}
	cmd := programCommand(t, "kuberelay", e.args...)
	cmd.Env = append(cmd.Env, e.env...)
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	return exitCodeOf(t, cmd.Run())
}

// survivesAClosedOutput checks that the exit code says whether the change was made.
func survivesAClosedOutput(t *testing.T, e editor, _ []string) {
	before := e.files(t)
	stdout := closedPipe(t)
	stderr, err := os.Create(filepath.Join(t.TempDir(), "output"))
	noError(t, err)
	defer stderr.Close()
	if e.prints {
		code := e.runInto(t, stdout, stderr)
		if said := read(t, stderr.Name()); code == 0 || e.api != nil && !strings.Contains(said, "rolled back") {
			t.Errorf("exit code %d: %s", code, said)
		}
		for name, f := range e.files(t) {
			if f != before[name] && !strings.HasPrefix(name, "kuberelay/logins") {
				t.Errorf("%s has changed", name)
			}
		}
		stdout = stderr
	}
	if e.args[0] != "login" && !slices.Contains(e.args, "--new-authority") { // these may warn before they change a file
		stderr = closedPipe(t)
	}
	if code := e.runInto(t, stdout, stderr); code != 0 {
		t.Errorf("exit code %d", code)
	}
	e.wantApplied(t, before)
}
