package auth

import (
	"errors"
	"os"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// checkFilePermissions refuses the files that a kubeconfig refers to if others can change them, or can
// read a secret one. It applies only to kubeconfigs in the daemon's configuration. The kubeconfig
// of kuberelay proxy is the user's own, and is used as kubectl uses it.
func checkFilePermissions(c *rest.Config) error {
	var problems []error
	for _, path := range []string{c.CAFile, c.CertFile} {
		if path != "" {
			problems = append(problems, fileperm.ReadablePublic(path))
		}
	}
	for _, path := range []string{c.KeyFile, c.BearerTokenFile} {
		if path != "" {
			problems = append(problems, fileperm.ReadableSecret(path))
		}
	}
	if c.ExecProvider != nil {
		problems = append(problems, source.CheckProgram(c.ExecProvider.Command))
	}
	return errors.Join(problems...)
}

// refusePipes refuses named pipes and devices before they are opened, because reading one may never end.
func refusePipes(paths ...string) error {
	for _, path := range paths {
		info, err := os.Stat(path)
		if err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeDevice) != 0 {
			return fileperm.Public(path)
		}
	}
	return nil
}
