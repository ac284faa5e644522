package nextstart

import (
	"errors"
	"io/fs"
	"os/exec"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// credential is a configured credential with the check of its files.
type credential struct {
	auth.CredentialConfig
	check check
	err   error // of the last check
}

func credentialsOf(cfg *config.Configuration) (all []*credential) {
	for i := range cfg.Credentials {
		c := &credential{CredentialConfig: cfg.Credentials[i]}
		c.check = onChange(c.inputs, entryCheck(&config.Configuration{Credentials: cfg.Credentials[i : i+1]}))
		all = append(all, c)
	}
	return all
}

func (c *credential) inputs() []string {
	switch {
	case c.ClientCertificate != nil:
		return []string{c.ClientCertificate.CertFile, c.ClientCertificate.KeyFile}
	case c.Exec != nil:
		return []string{pluginPath(c.Exec.Command)}
	case c.Kubeconfig != nil:
		all := kubeconfigInputs(*c.Kubeconfig)
		if user, err := c.Kubeconfig.User(); err == nil { // its context needs no cluster
			all = append(all, user.Files...)
		}
		return all
	}
	return []string{c.TokenFile}
}

// kubeconfigInputs returns a kubeconfig and, if that can be read, the files and the plugin that its context names.
func kubeconfigInputs(ref auth.KubeconfigRef) []string {
	all := []string{ref.Path}
	connection, err := ref.Load()
	if err != nil {
		return all
	}
	if plugin := connection.ExecProvider; plugin != nil {
		all = append(all, pluginPath(plugin.Command))
	}
	return append(all, source.Files(connection)...)
}

func pluginPath(command string) string {
	if path, err := exec.LookPath(command); err == nil {
		return path
	}
	return command
}

// addCredential lists a credential's files. A missing or malformed one does not fail here, because the credential's
// own status reports that.
func (l *fileList) addCredential(c *credential) {
	const what = "credential"
	l.add(what, c.TokenFile, ifPresent(fileperm.ReadableSecret))
	if pair := c.ClientCertificate; pair != nil {
		l.add(what, pair.KeyFile, ifPresent(fileperm.ReadableSecret))
		l.add(what, pair.CertFile, ifPresent(fileperm.ReadablePublic))
	}
	if c.Kubeconfig != nil {
		l.add(what, c.Kubeconfig.Path, ifPresent(c.accessError))
	}
}

// accessError returns an error if the credential's kubeconfig, or a file that it names, cannot be opened or is unsafe.
func (c *credential) accessError(kubeconfig string) error {
	if errors.As(c.err, new(*fs.PathError)) || errors.As(c.err, new(*fileperm.Error)) {
		return c.err
	}
	return fileperm.ReadableSecret(kubeconfig)
}
