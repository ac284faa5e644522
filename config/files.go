package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// checkPaths refuses relative paths: a daemon's working directory is arbitrary.
func (c *Configuration) checkPaths(p *problems) {
	absolute := func(field, path string) {
		if path != "" && !filepath.IsAbs(path) {
			p.add(field, fmt.Errorf("%q: want an absolute path", shorten(path)))
		}
	}
	for i := range c.Clusters {
		absolute(fmt.Sprintf("clusters[%d].kubeconfig.path", i), c.Clusters[i].Kubeconfig.Path)
	}
	for i := range c.Credentials {
		field := fmt.Sprintf("credentials[%d]", i)
		credential := &c.Credentials[i]
		absolute(field+".tokenFile", credential.TokenFile)
		if files := credential.ClientCertificate; files != nil {
			absolute(field+".clientCertificate.certFile", files.CertFile)
			absolute(field+".clientCertificate.keyFile", files.KeyFile)
		}
		if ref := credential.Kubeconfig; ref != nil {
			absolute(field+".kubeconfig.path", ref.Path)
		}
	}
	for i := range c.Issuers {
		absolute(fmt.Sprintf("issuers[%d].caFile", i), c.Issuers[i].CAFile)
	}
	for i := range c.Clients {
		for j := range c.Clients[i].Match {
			if oidc := c.Clients[i].Match[j].OIDC; oidc != nil {
				absolute(fmt.Sprintf("clients[%d].match[%d].oidc.caFile", i, j), oidc.CAFile)
			}
		}
	}
	for i := range c.Listeners {
		field := fmt.Sprintf("listeners[%d]", i)
		l := &c.Listeners[i]
		socket, isSocket := unixSocket(l.Address)
		if isSocket && socket != "" && !strings.HasPrefix(socket, "@") && !filepath.IsAbs(socket) {
			p.add(field+".address", fmt.Errorf("%q: want an absolute path: unix:///PATH", shorten(l.Address)))
		} else if isSocket {
			p.addSocketPath(field+".address", socket)
		} else if _, port, err := net.SplitHostPort(l.Address); err == nil && !strings.HasPrefix(l.Address, inheritedPrefix) {
			p.addPort(field+".address", port)
		}
		absolute(field+".staticDir", l.StaticDir)
		if l.TLS != nil {
			absolute(field+".tls.certFile", l.TLS.CertFile)
			absolute(field+".tls.keyFile", l.TLS.KeyFile)
			absolute(field+".tls.clientCAFile", l.TLS.ClientCAFile)
			absolute(field+".tls.clientCRLFile", l.TLS.ClientCRLFile)
		}
	}
	for i, path := range c.Gossip.SecretKeyFiles {
		absolute(fmt.Sprintf("gossip.secretKeyFiles[%d]", i), path)
	}
	absolute(relayField+".certFile", c.Gossip.Relay.CertFile)
	absolute(relayField+".keyFile", c.Gossip.Relay.KeyFile)
	absolute(relayField+".caFile", c.Gossip.Relay.CAFile)
	absolute("admin.controlSocket", c.Admin.ControlSocket)
	p.addSocketPath("admin.controlSocket", c.Admin.ControlSocket)
	absolute("webhook.urlFile", c.Webhook.URLFile)
	if c.Audit.File != audit.StandardOutput {
		absolute("audit.file", c.Audit.File)
	}
	absolute("recording.directory", c.Recording.Directory)
	absolute("stateFile", c.StateFile)
	absolute("hostFile", c.HostFile)
}

// addPort refuses a port that net.Listen would refuse. Flags are left to
// net.Listen itself, so that the error is the same as kubectl's.
func (p *problems) addPort(field, port string) {
	if _, err := net.DefaultResolver.LookupPort(context.Background(), "tcp", port); err != nil {
		p.add(field, fmt.Errorf("%q is not a port: want a number from 0 to 65535", shorten(port)))
	}
}

// addSocketPath refuses a path that is too long for the kernel, see unix(7).
func (p *problems) addSocketPath(field, path string) {
	const most = 107
	if len(path) > most {
		p.add(field, fmt.Errorf("is %d bytes long, but the path of a Unix socket can have at most %d", len(path), most))
	}
}

// CheckFiles checks the files that the configuration names, as [Load] does: that they exist and can be used, and that
// only their owner can read those with secrets. To check single entries, call it on a Configuration that has only
// those. It contacts nothing and runs no plugin. The error is [Problems].
func (c *Configuration) CheckFiles() error {
	var p problems
	c.checkFiles(&p)
	return p.orNil()
}

func (c *Configuration) checkFiles(p *problems) {
	for i := range c.Clusters {
		field := fmt.Sprintf("clusters[%d]", i)
		ref := c.Clusters[i].Kubeconfig
		var found problems
		if found.addSecrets(field+".kubeconfig.path", auth.CredentialConfig{Kubeconfig: &ref}) {
			c.Clusters[i].checkConnection(field, &found)
		}
		p.addOfPart("cluster "+c.Clusters[i].Name, c.Clusters[i], found)
	}
	c.checkIssuerFiles(p)
	for i := range c.Credentials {
		var found problems
		checkCredential(fmt.Sprintf("credentials[%d]", i), c.Credentials[i], &found)
		for _, problem := range found {
			problem.Err = &unavailable.FileError{Credential: c.Credentials[i].Name, Err: problem.Err}
		}
		*p = append(*p, found...)
	}
	for i := range c.Listeners {
		if c.Listeners[i].TLS != nil {
			c.Listeners[i].TLS.checkFiles(fmt.Sprintf("listeners[%d].tls", i), p)
			p.add(fmt.Sprintf("listeners[%d].advertiseURL", i), c.Listeners[i].checkAdvertisedName())
		}
	}
	for i, path := range c.Gossip.SecretKeyFiles {
		p.addSecretFile(fmt.Sprintf("gossip.secretKeyFiles[%d]", i), path)
	}
	c.checkRelayFiles(p)
	if filepath.IsAbs(c.Webhook.URLFile) {
		_, err := c.Webhook.Address()
		var found problems
		found.add("webhook.urlFile", err)
		p.addOfPart("the webhook", c.Webhook, found)
	}
	p.addWritten("audit.file", c.Audit.File)
	if filepath.IsAbs(c.Recording.Directory) {
		p.add("recording.directory", fileperm.Kept(filepath.Join(c.Recording.Directory, "index")))
	}
	p.addWritten("stateFile", c.StateFile)
	if filepath.IsAbs(c.Admin.ControlSocket) { // a user who replaced the socket could falsely confirm a revocation
		p.add("admin.controlSocket", fileperm.Kept(c.Admin.ControlSocket))
	}
}

// addOfPart records problems that affect only one cluster, one issuer or the webhook.
func (p *problems) addOfPart(part string, entry any, found problems) {
	for _, problem := range found {
		problem.Err = &unavailable.PartError{Part: part, Entry: entry, Err: problem.Err}
	}
	*p = append(*p, found...)
}

// addWritten checks a file that kuberelay writes, and reports it if other users can modify or remove it.
func (p *problems) addWritten(field, path string) {
	if !filepath.IsAbs(path) {
		return // not set, or reported elsewhere
	}
	err := fileperm.Public(path)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = fileperm.Kept(path)
	}
	p.add(field, err)
}

// checkCredential reads the files that the credential names. It does not use the credential, so
// nothing is contacted and no plugin runs.
func checkCredential(field string, c auth.CredentialConfig, p *problems) {
	if c.Validate() != nil { // reported elsewhere
		return
	}
	at := field
	switch {
	case c.TokenFile != "":
		at += ".tokenFile"
	case c.ClientCertificate != nil:
		at += ".clientCertificate.keyFile"
	case c.Exec != nil:
		at += ".exec.command"
		if _, err := exec.LookPath(c.Exec.Command); err != nil {
			p.add(at, fmt.Errorf("cannot run the plugin: %w", err))
			return
		}
		// Opening the credential reports any other problem.
	case c.Kubeconfig != nil:
		at += ".kubeconfig.path"
	default:
		return // a service account's token is not a file
	}
	if !p.addSecrets(at, c) {
		return
	}
	credential, err := auth.OpenCredential(auth.CredentialOptions{Config: c})
	if err != nil {
		unnamed := cmp.Or(errors.Unwrap(err), err) // OpenCredential wraps each error in the credential's name
		p.add(at, &trimmed{err, unnamed.Error()})
		return
	}
	credential.Close()
}

func (t *ListenerTLS) checkFiles(field string, p *problems) {
	keyUsable := p.addSecretFile(field+".keyFile", t.KeyFile)
	if filepath.IsAbs(t.CertFile) {
		err := fileperm.ReadablePublic(t.CertFile)
		if keyUsable && !errors.Is(err, fs.ErrPermission) {
			if _, unusable := textfile.KeyPair(t.CertFile, t.KeyFile); unusable != nil {
				err = fmt.Errorf("cannot be used: %w", unusable)
			}
		}
		p.add(field+".certFile", err)
	}
	if t.ClientCAFile == "" {
		return
	}
	if !filepath.IsAbs(t.ClientCAFile) {
		return // reported by checkPaths
	}
	pem, err := textfile.Read(t.ClientCAFile)
	if err == nil {
		err = fileperm.Public(t.ClientCAFile)
	}
	cas := pemcert.ParseBundle(pem)
	switch {
	case err != nil:
		p.add(field+".clientCAFile", fileperm.DeniedPublic(t.ClientCAFile, err))
	case cas == nil:
		p.add(field+".clientCAFile", cmp.Or(textfile.CheckPEM(t.ClientCAFile, pem),
			fmt.Errorf("%s does not contain a PEM certificate", t.ClientCAFile)))
	case filepath.IsAbs(t.ClientCRLFile):
		_, err := crl.Read(t.ClientCRLFile, cas.Certificates)
		p.add(field+".clientCRLFile", fileperm.DeniedPublic(t.ClientCRLFile, err))
	}
}

// addSecrets is addSecretFile for all files of a credential.
func (p *problems) addSecrets(field string, c auth.CredentialConfig) bool {
	good := true
	for _, path := range c.Files() {
		good = p.addSecretFile(field, path) && good
	}
	return good
}

// addSecretFile checks whether a file can be used as a secret, and records the
// reason if not.
func (p *problems) addSecretFile(field, path string) bool {
	if !filepath.IsAbs(path) {
		return false // not set, or reported by checkPaths
	}
	err := fileperm.ReadableSecret(path)
	p.add(field, err)
	return err == nil
}

// ExpiringRevocations returns a warning for each listener whose revocation lists have expired or
// will soon. It reads the files.
func (c *Configuration) ExpiringRevocations(now time.Time) (all []string) {
	for i := range c.Listeners {
		t := c.Listeners[i].TLS
		if t == nil || t.ClientCRLFile == "" {
			continue
		}
		pem, err := textfile.Read(t.ClientCAFile)
		if err != nil {
			continue // checkFiles reports this, and errors in the CRL
		}
		lists, err := crl.Read(t.ClientCRLFile, pemcert.Parse(pem))
		if err == nil && now.Add(crl.Soon).After(lists.Expires()) {
			all = append(all,
				fmt.Sprintf("listener %q: a revocation list in %s expires at %s; then all certificates of its CA are refused",
					c.Listeners[i].Name, t.ClientCRLFile, lists.Expires().UTC().Format(time.RFC3339)))
		}
	}
	return all
}
