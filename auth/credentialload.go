package auth

import (
	"github.com/kuberelay/kuberelay/auth/source"
)

// mainFiles returns the files at which loading starts: see [keeperOptions.files].
func (c *CredentialConfig) mainFiles() []string {
	if c.Kubeconfig != nil {
		return []string{c.Kubeconfig.Path}
	}
	return nil
}

// loadCredential reads the credential's files again, so that the result can be used as a
// whole or not at all.
func loadCredential(o *CredentialOptions) (*loaded, error) {
	u, err := o.Config.user(o.Post)
	if err != nil {
		return nil, err
	}
	return &loaded{
		files: u.Files, certificate: u.Certificate, source: &sourceState{Source: u.Source, credential: u.Fixed}, as: u.As,
		connection: source.Identify(source.CertificateDER(u.Certificate)),
	}, nil
}

func (c *CredentialConfig) user(post source.Post) (*source.User, error) {
	switch {
	case c.TokenFile != "":
		return source.TokenFile(c.TokenFile)
	case c.ClientCertificate != nil:
		return source.ClientCertificate(c.ClientCertificate.CertFile, c.ClientCertificate.KeyFile)
	case c.Exec != nil:
		return c.Exec.user()
	case c.Kubeconfig != nil:
		return c.Kubeconfig.User()
	case c.ServiceAccountToken != nil:
		return c.ServiceAccountToken.user(post), nil
	case c.Caller:
		return source.Caller(), nil
	default:
		return nil, errNoSource
	}
}

func (c *ExecConfig) user() (*source.User, error) {
	u, err := source.Plugin(c.Command, c.Args, c.Env)
	if err != nil {
		return nil, err
	}
	if c.Timeout > 0 {
		u.Timeout = c.Timeout
	}
	return u, nil
}

// Files returns the files of c that hold a secret. For a kubeconfig that can be read, these include
// the files that its user refers to.
func (c CredentialConfig) Files() []string {
	switch {
	case c.TokenFile != "":
		return []string{c.TokenFile}
	case c.ClientCertificate != nil && c.ClientCertificate.KeyFile != "":
		return []string{c.ClientCertificate.KeyFile}
	case c.Kubeconfig != nil && c.Kubeconfig.Path != "":
		return c.Kubeconfig.secretFiles()
	default:
		return nil
	}
}
