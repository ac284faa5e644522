package docs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/kuberelay/kuberelay/test/lab"
)

// sandbox is the environment of the commands: a machine with users, programs
// and a cluster.
type sandbox struct {
	dir     string
	goEnv   []string
	cluster *lab.Lab
	fronts  []*front // of the cluster's servers
}

// users are the machine's users other than root, as in serve.md.
var users = map[string]uint32{"alice": 1001, "bob": 1002}

// enter turns this process's namespaces into the sandbox.
func (s *sandbox) enter() error {
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make all mounts private: %w", err)
	}
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	for _, dir := range []string{"/etc", "/run", "/var/log", "/var/lib"} {
		if err := s.cover(dir); err != nil {
			return err
		}
	}
	if err := s.addUsers(); err != nil {
		return err
	}
	out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput()
	if err != nil {
		return fmt.Errorf("ip link set lo up: %w\n%s", err, out)
	}
	return nil
}

// cover mounts an in-memory file system over a directory, with links to its
// previous content except kuberelay's files.
func (s *sandbox) cover(dir string) error {
	under := filepath.Join(s.dir, "under", dir)
	if err := os.MkdirAll(under, 0o755); err != nil {
		return err
	}
	if err := syscall.Mount(dir, under, "", syscall.MS_BIND|syscall.MS_REC, ""); err != nil {
		return fmt.Errorf("bind %s to %s: %w", dir, under, err)
	}
	entries, err := os.ReadDir(under)
	if err != nil {
		return err
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "mode=0755"); err != nil {
		return fmt.Errorf("mount a tmpfs at %s: %w", dir, err)
	}
	for _, e := range entries {
		if e.Name() == "kuberelay" {
			continue
		}
		target := filepath.Join(under, e.Name())
		if e.Type()&os.ModeSymlink != 0 { // It may be relative.
			if target, err = os.Readlink(target); err != nil {
				return err
			}
		}
		if err := os.Symlink(target, filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// addUsers adds the users to /etc/passwd.
func (s *sandbox) addUsers() error {
	const passwd = "/etc/passwd"
	old, err := os.ReadFile(passwd)
	if err != nil {
		return err
	}
	var b strings.Builder
	for line := range strings.Lines(string(old)) {
		if name, _, _ := strings.Cut(line, ":"); users[name] == 0 {
			b.WriteString(line)
		}
	}
	for name, uid := range users {
		fmt.Fprintf(&b, "%s:x:%d:%[2]d::%s:/bin/bash\n", name, uid, s.home(name))
	}
	return errors.Join(os.Remove(passwd), os.WriteFile(passwd, []byte(b.String()), 0o644))
}

func (s *sandbox) home(user string) string { return filepath.Join(s.dir, "home", user) }

// start starts a cluster with a pod, whose API servers have the addresses in
// the documents, and gives root an administrator's kubeconfig.
func (s *sandbox) start(ctx context.Context) (err error) {
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOPATH", "GOROOT"} {
		value, err := exec.Command("go", "env", name).Output()
		if err != nil {
			return err
		}
		s.goEnv = append(s.goEnv, name+"="+strings.TrimSpace(string(value)))
	}
	// There is no network access, and everything needed has been downloaded.
	s.goEnv = append(s.goEnv, "GOPROXY=off", "GOFLAGS="+os.Getenv("GOFLAGS"), "GOTOOLCHAIN=local",
		"KUBERELAY_PGO="+os.Getenv("KUBERELAY_PGO"))

	if s.cluster, err = lab.Start(ctx, lab.Options{Log: os.Stderr}); err != nil {
		return err
	}
	if err := addAddress("10.1.0.1/24"); err != nil { // the host's own address in gossip.md
		return err
	}
	var addresses []string
	for i, server := range s.cluster.Servers {
		f := &front{address: fmt.Sprintf("10.0.0.%d:6443", 11+i), server: server}
		host, _, _ := strings.Cut(f.address, ":")
		if err := addAddress(host + "/32"); err != nil {
			return err
		}
		if err := f.open(); err != nil {
			return err
		}
		s.fronts, addresses = append(s.fronts, f), append(addresses, f.address)
	}
	if err := s.cluster.PublishEndpoints(ctx, addresses...); err != nil {
		return err
	}
	if err := s.cluster.CreatePod(ctx, "web"); err != nil {
		return err
	}
	if err := s.cluster.FillClusterRole(ctx, "edit", "*"); err != nil {
		return err
	}
	return s.furnish()
}

func addAddress(prefix string) error {
	out, err := exec.Command("ip", "addr", "add", prefix, "dev", "lo").CombinedOutput()
	if err != nil {
		return fmt.Errorf("ip addr add %s dev lo: %w\n%s", prefix, err, out)
	}
	return nil
}

// furnish creates root's home directory: a kubeconfig, and a git configuration
// that clones this tree from the URL in the documents.
func (s *sandbox) furnish() error {
	text, err := s.fronts[0].kubeconfig(s.cluster)
	if err != nil {
		return err
	}
	git := fmt.Sprintf("[safe]\n\tdirectory = *\n[url %q]\n\tinsteadOf = https://github.com/kuberelay/kuberelay\n", "file://"+filepath.Join(s.dir, "source"))
	home := s.home("root")
	return errors.Join(
		os.MkdirAll(filepath.Join(home, ".kube"), 0o755),
		os.WriteFile(filepath.Join(home, ".kube", "config"), []byte(text), 0o600),
		os.WriteFile(filepath.Join(home, ".gitconfig"), []byte(git), 0o600),
	)
}

// terminal opens a user's shell in a directory for the document.
func (s *sandbox) terminal(user, document string) (*shell, error) {
	uid, known := users[user]
	if !known && user != "root" {
		return nil, fmt.Errorf("there is no user %s", user)
	}
	place := strings.NewReplacer("/", "-", ".", "-").Replace(document)
	dir := filepath.Join(s.home(user), place)
	scratch := filepath.Join(s.dir, "typed", user+"-"+place)
	for _, d := range []string{dir, scratch} {
		if err := errors.Join(os.MkdirAll(d, 0o755), os.Chown(d, int(uid), int(uid))); err != nil {
			return nil, err
		}
	}
	// curl also prints the status of each response.
	curlrc := filepath.Join(s.home(user), ".curlrc")
	if err := os.WriteFile(curlrc, []byte(`write-out = "%{stderr}HTTP %{http_code}\n"`+"\n"), 0o644); err != nil {
		return nil, err
	}
	env := []string{
		"HOME=" + s.home(user), "USER=" + user, "LOGNAME=" + user, "TERM=dumb", "LANG=C.UTF-8",
		"PATH=" + filepath.Join(s.dir, "bin") + ":" + os.Getenv("PATH"),
	}
	if user == "root" && document == tutorial {
		if err := os.Link(filepath.Join(s.home(user), ".kube", "config"), filepath.Join(dir, "admin.kubeconfig")); err != nil {
			return nil, err
		}
	}
	if user == "root" {
		return newShell(dir, scratch, append(env, s.goEnv...), nil)
	}
	if err := os.Chown(s.home(user), int(uid), int(uid)); err != nil {
		return nil, err
	}
	return newShell(dir, scratch, env, &syscall.Credential{Uid: uid, Gid: uid})
}

// tutorial is the document that begins with admin.kubeconfig, and must leave nothing of it.
const tutorial = "docs/serve.md"

// withAdministratorsKey returns the files of the tutorial that have or name the administrator's key.
func (s *sandbox) withAdministratorsKey() (string, error) {
	out, err := exec.Command("bash", "-euc", `key=$(awk -F'"' '/client-key:/ { print $2 }' "$1/.kube/config"); test -s "$key"
grep -rlsF -e "$key" -e "$(sed -n 2p "$key")" -e "$(base64 -w0 "$key")" "$1/docs-serve-md" /etc/kuberelay /var/lib/kuberelay /var/log/kuberelay || test $? = 1`, "bash", s.home("root")).CombinedOutput()
	return string(out), err
}

func (s *sandbox) close() error {
	for _, f := range s.fronts {
		f.cut()
	}
	if s.cluster == nil {
		return nil
	}
	return s.cluster.Close()
}

// kill kills an API server like kill -9: its connections are reset, and new
// ones are refused.
func (s *sandbox) kill(i int) error {
	s.fronts[i].cut()
	return s.cluster.Servers[i].Kill()
}

// restore restarts the servers that were killed.
func (s *sandbox) restore(ctx context.Context) error {
	for i, server := range s.cluster.Servers {
		if server.State() != lab.Dead {
			continue
		}
		if err := errors.Join(server.Start(ctx), server.WaitReady(ctx), s.fronts[i].open()); err != nil {
			return err
		}
	}
	return nil
}
