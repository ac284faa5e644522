package nextstart

import (
	"path/filepath"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
)

// fileList collects the checks of a configuration's files.
type fileList struct {
	all   []filestate.Kept
	kinds map[string]string // by path, the kind under which a file is listed
}

func filesOf(c *config.Configuration, file string, credentials []*credential) *fileList {
	l := &fileList{kinds: make(map[string]string)}
	for i := range c.Clusters {
		ref := c.Clusters[i].Kubeconfig
		inputs := func() []string { return kubeconfigInputs(ref) }
		content := entryCheck(&config.Configuration{Clusters: c.Clusters[i : i+1]})
		l.addRead("kubeconfig", ref.Path, fileperm.ReadableSecret, onChange(inputs, content))
	}
	for i, path := range c.Gossip.SecretKeyFiles {
		keys := c.Gossip.SecretKeyFiles[:i+1]
		l.addRead("gossip key", path, fileperm.ReadableSecret, onChange(paths(keys...), func() error { return checkLastKey(keys) }))
	}
	l.addRead("webhook URL", c.Webhook.URLFile, fileperm.ReadableSecret, entryCheck(&config.Configuration{Webhook: c.Webhook}))
	for _, path := range configdiff.AllIssuerCAFiles(c) {
		l.addRead("issuer CA", path, fileperm.ReadablePublic, onChange(paths(path), func() error {
			_, _, err := pemcert.ReadIssuerCA(path)
			return err
		}))
	}
	for _, credential := range credentials {
		l.addCredential(credential)
	}
	l.add("configuration", file, ifPresent(checkConfigPermissions)) // a reload reports its absence and its content
	if c.Host != nil {
		content := func() error { return checkHostFile(c, file) }
		l.addRead("host file", c.Host.Path, checkConfigPermissions, onChange(paths(c.Host.Path), content))
	}
	if wasLoaded(c) {
		l.addCertificates(c)
		l.addWritten(c)
	}
	return l
}

// add lists a file, unless its path is empty or is listed as another kind of file.
func (l *fileList) add(what, path string, usable func(path string) error) {
	listedAsOther := l.kinds[path] != "" && l.kinds[path] != what
	if path == "" || listedAsOther {
		return
	}
	l.kinds[path] = what
	l.all = append(l.all, filestate.Kept{What: what, Path: path, Keep: func() (bool, error) { return false, usable(path) }})
}

// addRead lists a file whose content is checked. The permissions come first: they also depend on its directories,
// and they refuse a pipe, whose read would block.
func (l *fileList) addRead(what, path string, permitted func(string) error, content check) {
	l.add(what, path, func(string) error {
		if err := permitted(path); err != nil {
			return err
		}
		return content()
	})
}

// addCertificates lists the certificates that need an advertised name. A listener reports all other problems of
// its certificate.
func (l *fileList) addCertificates(c *config.Configuration) {
	for _, listener := range c.Listeners {
		if listener.TLS == nil || listener.AdvertiseURL == "" {
			continue
		}
		pair := &config.ListenerTLS{CertFile: listener.TLS.CertFile, KeyFile: listener.TLS.KeyFile}
		listener.TLS = pair
		hasName := onChange(paths(pair.CertFile, pair.KeyFile), func() error { return checkAdvertisedName(listener) })
		l.add("certificate", pair.CertFile, func(string) error { return hasName() })
	}
}

func checkAdvertisedName(l config.Listener) error {
	if !isSafe(l.TLS.CertFile) || !isSafe(l.TLS.KeyFile) {
		return nil
	}
	for _, problem := range problemsOf(&config.Configuration{Listeners: []config.Listener{l}}) {
		if problem.Path == "listeners[0].advertiseURL" {
			return problem.Err
		}
	}
	return nil
}

// isSafe reports whether path is a regular file that others cannot write.
func isSafe(path string) bool { return fileperm.Public(path) == nil }

// addWritten lists what the daemon writes, and other users must not be able to change.
func (l *fileList) addWritten(c *config.Configuration) {
	add := func(what, path string, entry *config.Configuration) {
		if filepath.IsAbs(path) {
			permitted := entryCheck(entry)
			l.add(what, path, func(string) error { return permitted() })
		}
	}
	add("audit log", c.Audit.File, &config.Configuration{Audit: c.Audit})
	add("state file", c.StateFile, &config.Configuration{StateFile: c.StateFile})
	add("control socket", c.Admin.ControlSocket, &config.Configuration{Admin: c.Admin})
	add("recording directory", c.Recording.Directory, &config.Configuration{Recording: c.Recording})
}

// checkLastKey checks the last of some gossip keys, which must also differ from the others.
func checkLastKey(keys []string) error {
	last := len(keys) - 1
	if gossip.CheckKeyFiles(keys[:last]...) != nil { // an earlier key's own check reports that
		return gossip.CheckKeyFiles(keys[last])
	}
	return gossip.CheckKeyFiles(keys...)
}
