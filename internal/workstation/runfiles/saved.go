package runfiles

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/userdir"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// A tool that creates a cluster saves its credential where KUBECONFIG points, and that may be the only copy.

// Kept is a private file with what the command has saved in its kubeconfig.
type Kept struct {
	Path string
	// NotAtHome is why the file is not in ~/.kube, but among the temporary files, which a reboot may delete; or nil.
	NotAtHome error
}

// KeepSaved copies the servers and credentials that the command has saved in its kubeconfig out of the directory,
// with their contexts. It writes no file if there are none. Call it once [Directory.WatchKubeconfig] has returned.
func (d *Directory) KeepSaved() (all []Kept, err error) {
	last, failure := d.readUnlessLinked()
	if failure != nil { // a tool under sudo may have replaced the file
		d.unsaved = true
		err = fmt.Errorf("the command may have saved a credential in its temporary kubeconfig, which cannot be read, "+
			"so %s is not deleted: copy what you need from there, and delete it: %w", d.path, failure)
	}
	// A restricted command may write again between the restoration of its kubeconfig and its end.
	for _, content := range [][]byte{d.replaced, last} {
		saved := d.savedIn(content)
		if saved == nil {
			continue
		}
		kept, failure := d.keep(saved)
		if failure != nil {
			d.unsaved = true
			err = fmt.Errorf("cannot keep the servers and credentials that the command has saved in its temporary kubeconfig, "+
				"so %s is not deleted: copy them from there: %w", d.path, failure)
			continue
		}
		all = append(all, kept)
	}
	return slices.Compact(all), err
}

// readUnlessLinked returns the kubeconfig, or nothing if it is gone, or has become a link to a file that outlives
// the directory.
func (d *Directory) readUnlessLinked() ([]byte, error) {
	target, _ := filepath.EvalSymlinks(d.kubeconfig())
	if !d.contains(target) {
		return nil, nil
	}
	if info, err := os.Stat(target); err != nil || !info.Mode().IsRegular() {
		return nil, err
	}
	return bounded.ReadFile(target)
}

// contains reports whether an absolute path is below the directory, under either of its names.
func (d *Directory) contains(path string) bool {
	resolved, _ := filepath.EvalSymlinks(d.path)
	return slices.ContainsFunc([]string{d.path, cmp.Or(resolved, d.path)}, func(dir string) bool {
		return strings.HasPrefix(path, dir+string(filepath.Separator))
	})
}

// savedIn returns a kubeconfig with what the command has added to its own, without kuberelay's token; or nil.
func (d *Directory) savedIn(content []byte) []byte {
	if bytes.HasPrefix(d.written, content) { // a killed tool leaves a beginning
		return nil
	}
	// What cannot be parsed is kept whole, because a person can still take a credential from it.
	if k, err := clientcmd.Load(content); err == nil {
		d.removeOwnEntries(k)
		if len(k.Clusters)+len(k.AuthInfos) == 0 {
			return nil
		}
		d.embedFiles(k)
		if added, err := clientcmd.Write(*k); err == nil {
			content = added
		}
	}
	return bytes.ReplaceAll(content, []byte(d.token), []byte("REDACTED"))
}

// removeOwnEntries removes what is useless after the run. A context that remains may name a cluster or a user that is
// removed, and then finds it in the user's own kubeconfig, which has the same names.
func (d *Directory) removeOwnEntries(k *api.Config) {
	maps.DeleteFunc(k.Clusters, func(_ string, c *api.Cluster) bool {
		return c.Server == "" || slices.Contains(d.servers, strings.TrimSuffix(c.Server, "/"))
	})
	for name, u := range k.AuthInfos {
		if u.Token == d.token {
			u.Token = ""
		}
		if !hasCredential(u) {
			delete(k.AuthInfos, name)
		}
	}
	maps.DeleteFunc(k.Contexts, func(_ string, c *api.Context) bool {
		usesNothingSaved := k.Clusters[c.Cluster] == nil && k.AuthInfos[c.AuthInfo] == nil
		return usesNothingSaved || strings.HasPrefix(c.Cluster, refusedPrefix)
	})
	if k.Contexts[k.CurrentContext] == nil {
		k.CurrentContext = ""
	}
}

// hasCredential reports whether a user has a credential, or a part of one.
func hasCredential(u *api.AuthInfo) bool {
	hasText := cmp.Or(u.Token, u.TokenFile, u.ClientCertificate, u.ClientKey, u.Password) != ""
	hasData := len(u.ClientCertificateData)+len(u.ClientKeyData) > 0
	return hasText || hasData || u.Exec != nil || u.AuthProvider != nil
}

// embedFiles makes the paths in a kubeconfig absolute, and embeds the files that are in the directory. The path of
// a file that cannot be read stays.
func (d *Directory) embedFiles(k *api.Config) {
	_ = clientcmd.ResolvePaths(clientcmd.GetConfigFileReferences(k), d.path) // it never fails
	embed := func(path *string, data *[]byte) {
		if d.contains(*path) {
			_ = api.FlattenContent(path, data, d.path)
		}
	}
	for _, c := range k.Clusters {
		embed(&c.CertificateAuthority, &c.CertificateAuthorityData)
	}
	for _, u := range k.AuthInfos {
		embed(&u.ClientCertificate, &u.ClientCertificateData)
		embed(&u.ClientKey, &u.ClientKeyData)
		var token []byte
		embed(&u.TokenFile, &token)
		u.Token = cmp.Or(string(bytes.TrimSpace(token)), u.Token) // client-go prefers the file too
	}
}

// keep writes a private file that outlives the directory.
func (d *Directory) keep(saved []byte) (Kept, error) {
	path, notAtHome := keepAtHome(saved)
	if notAtHome == nil {
		return Kept{Path: path}, nil
	}
	// A container's home may be missing or read-only. Other users can write here, so they must not know the name before.
	path = keptPath(filepath.Dir(d.path), rand.Text())
	if err := fileperm.WriteSecret(path, saved); err != nil {
		return Kept{}, errors.Join(notAtHome, err)
	}
	return Kept{Path: path, NotAtHome: notAtHome}, nil
}

// keepAtHome names the file after its content, so that a job that saves the same each time leaves only one.
func keepAtHome(saved []byte) (path string, err error) {
	dir, err := userdir.Kube()
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	sum := sha256.Sum256(saved)
	path = keptPath(dir, hex.EncodeToString(sum[:8]))
	earlier, err := textfile.Read(path)
	if !errors.Is(err, fs.ErrNotExist) && !bytes.Equal(earlier, saved) { // the user has saved more there since
		path = keptPath(dir, rand.Text())
	}
	return path, fileperm.WriteSecret(path, saved)
}

func keptPath(dir, id string) string { return filepath.Join(dir, "kuberelay-run-"+id+".kubeconfig") }
