package daemon

import (
	"sync"

	"go.uber.org/zap"
	"k8s.io/client-go/rest"
)

// warnOfIgnoredHooks wraps load, and warns once if the rest.Config has transport hooks, which the daemon
// ignores. Such a hook may be meant to restrict the credential, for example by impersonating a user.
func warnOfIgnoredHooks(load func() (*rest.Config, error), log *zap.Logger) func() (*rest.Config, error) {
	var once sync.Once
	return func() (*rest.Config, error) {
		c, err := load()
		if c != nil && (c.WrapTransport != nil || c.Transport != nil || c.Dial != nil) {
			once.Do(func() {
				log.Warn("WrapTransport, Transport and Dial of the rest.Config are ignored, so requests have all " +
					"permissions of its credential: use its field Impersonate, or daemon.Options.Dial")
			})
		}
		return c, err
	}
}
