package setup

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"
	"unicode"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// damage has the problem of each shared file whose content cannot be used, by path. A sender leaves such a file out,
// and a receiver replaces it. A wrong mode or owner is no damage, because the content may be the only copy.
type damage map[string]error

// findDamage checks the shared files in the directory of the configuration at configPath.
func findDamage(configPath string, cfg *config.Configuration) damage {
	d := damage{}
	dir := filepath.Dir(configPath)
	for _, path := range configdir.VerbatimFiles(cfg) {
		d.add(checkNotEmpty(path), path)
	}
	for _, path := range slices.Concat(configdir.CAFiles(cfg), configdir.ClusterCAFiles(cfg)) {
		d.add(checkNotEmpty(path), path)
		if text := filestate.Content(path); text != nil && len(pemcert.Parse(textfile.Clean(text))) == 0 {
			d.add(errors.New("it has no certificate"), path)
		}
	}
	_, err := readStarts(dir)
	d.add(err, filepath.Join(dir, configdir.StartsFile))
	_, err = readUsedPorts(dir, cfg)
	d.add(err, filepath.Join(dir, configdir.PortsFile))
	for i := range cfg.Listeners {
		d.checkRevocations(cfg.Listeners[i].TLS)
	}
	_ = daemonuser.Of(configPath).Do(func() error { // another user may not use the daemon's secrets
		d.checkSecrets(cfg)
		return nil
	})
	maps.DeleteFunc(d, func(path string, _ error) bool { return !configdir.IsInside(dir, path) }) // each host has its own copy
	return d
}

// add records a problem, unless it is nil or a file has one already.
func (d damage) add(problem error, paths ...string) {
	for _, path := range paths {
		if problem != nil && path != "" && d[path] == nil && !errors.Is(problem, fs.ErrPermission) {
			d[path] = problem
		}
	}
}

func (d damage) hasAny(paths []string) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return d[path] != nil })
}

func checkNotEmpty(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe would block
		return err
	}
	text, err := bounded.ReadFile(path)
	if err == nil && len(bytes.TrimSpace(text)) == 0 {
		return errors.New("it is empty")
	}
	return err
}

func (d damage) checkRevocations(t *config.ListenerTLS) {
	if t == nil || t.ClientCRLFile == "" || d[t.ClientCAFile] != nil {
		return
	}
	if text := filestate.Content(t.ClientCRLFile); text != nil {
		_, err := crl.Parse(text, pemcert.Parse(textfile.Clean(filestate.Content(t.ClientCAFile))))
		d.add(err, t.ClientCRLFile)
	}
}

// checkSecrets opens each secret as the daemon does.
func (d damage) checkSecrets(cfg *config.Configuration) {
	for i := range cfg.Clusters {
		c := &cfg.Clusters[i]
		k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: c.Connection.Load, Files: c.Connection.Files, Name: c.Name})
		if err != nil {
			d.addOfCredential(err, auth.CredentialConfig{Kubeconfig: &c.Kubeconfig})
			continue
		}
		k.Close()
	}
	for _, c := range cfg.Credentials {
		opened, err := auth.OpenCredential(auth.CredentialOptions{Config: c})
		if err != nil {
			d.addOfCredential(err, c)
			continue
		}
		opened.Close()
	}
	for _, path := range cfg.Gossip.SecretKeyFiles {
		if fileperm.ReadableSecret(path) == nil {
			d.add(gossip.CheckKeyFiles(path), path)
		}
	}
}

// addOfCredential records why a credential cannot be opened, unless one file's damage or permissions explain that.
func (d damage) addOfCredential(problem error, c auth.CredentialConfig) {
	cas, files := configdir.FilesOfCredential(c)
	unreadable := func(path string) bool { return fileperm.ReadableSecret(path) != nil }
	if d.hasAny(cas) || d.hasAny(files) || slices.ContainsFunc(c.Files(), unreadable) {
		return
	}
	if errors.As(problem, new(*keptcontext.AmbiguousError)) {
		if k, err := kubeconfigfile.Load(files[0]); err == nil && len(k.Contexts) > 0 && len(k.AuthInfos) > 0 {
			return // the file is whole, and only the choice of its context is in doubt
		}
	}
	if c.Kubeconfig != nil && len(files) > 1 {
		files = files[1:] // the kubeconfig is whole, since it names them, and may have an edit
	}
	d.add(problem, files...)
}

// unsendable returns the damaged files, and the others of their credentials and clusters: a certificate must not meet
// another one's key, nor a token another cluster.
func (d damage) unsendable(dir string, cfg *config.Configuration) map[string]bool {
	if len(d) == 0 {
		return nil
	}
	paths := slices.Collect(maps.Keys(d))
	addAll := func(files ...string) {
		if d.hasAny(files) {
			paths = append(paths, files...)
		}
	}
	for _, c := range cfg.Credentials {
		_, files := configdir.FilesOfCredential(c)
		addAll(files...)
	}
	for i := range cfg.Clusters {
		_, files := configdir.FilesOfCredential(auth.CredentialConfig{Kubeconfig: &cfg.Clusters[i].Kubeconfig})
		if _, token := configdir.ClusterFiles(dir, configdir.EntryName(&cfg.Clusters[i])); isCredentialsToken(cfg, token) {
			files = append(files, token)
		}
		addAll(files...)
	}
	return setOf(paths)
}

// describe says that a file is not sent, and what to do.
func (d damage) describe(path string) string {
	return fmt.Sprintf("%s is damaged, so it is not sent: %v. Restore it, for example from another host", path, d[path])
}

// isCutShort reports whether a text is only the beginning of another, and ends within a word, as no edit would.
func isCutShort(text, whole []byte) bool {
	text = bytes.TrimSpace(text)
	rest, isPrefix := bytes.CutPrefix(bytes.TrimSpace(whole), text)
	return isPrefix && len(rest) > 0 && !unicode.IsSpace(rune(rest[0]))
}

// hasExpired reports whether text is a token or a certificate that has expired, or a kubeconfig with only such ones.
func hasExpired(text []byte) bool {
	isPast := func(t time.Time) bool { return !t.IsZero() && t.Before(time.Now()) }
	if isPast(expiry.OfToken(textfile.Value(text))) || isPast(leafOf(text).NotAfter) {
		return true
	}
	k, err := clientcmd.Load(text)
	if err != nil {
		return false
	}
	for _, user := range k.AuthInfos {
		if !isPast(expiry.OfToken(user.Token)) && !isPast(leafOf(user.ClientCertificateData).NotAfter) {
			return false
		}
	}
	return len(k.AuthInfos) > 0
}
