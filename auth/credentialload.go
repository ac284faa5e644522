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
		return source.Plugin(*c.Exec).User()
	case c.Kubeconfig != nil:
		return source.Kubeconfig(*c.Kubeconfig).User()
	case c.ServiceAccountToken != nil:
		return source.ServiceAccount(*c.ServiceAccountToken).User(post), nil
	case c.Caller:
		return source.Caller(), nil
	default:
		return nil, errNoSource
	}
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
		return source.Kubeconfig(*c.Kubeconfig).SecretFiles()
	default:
		return nil
	}
}
