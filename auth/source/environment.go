package source

import (
	"os"
	"slices"
	"strings"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// daemonPlugin returns the source for an exec plugin in a daemon. The plugin has no terminal, even if
// the daemon was started from one, and its standard error is discarded. Each run begins with a check
// that no other user can have replaced the program.
func daemonPlugin(c *rest.Config) (*Source, error) {
	p, err := newExecPlugin(c)
	if err != nil {
		return nil, err
	}
	p.confine()
	return p.source(DaemonTimeout), nil
}

// confine applies a daemon's precautions to every run.
func (p *execPlugin) confine() {
	p.environment = func() []string { return withoutServiceManager(os.Environ()) }
	p.trust = fileperm.Command
}

// serviceManager are the variables that systemd sets for the daemon itself, see
// systemd.exec(5) and sd_notify(3): a plugin that used them would report readiness, use
// the daemon's sockets or read its secrets.
var serviceManager = []string{"CREDENTIALS_DIRECTORY=", "NOTIFY_SOCKET=", "LISTEN_", "WATCHDOG_"}

// withoutServiceManager returns environ without the variables in [serviceManager].
func withoutServiceManager(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(variable string) bool {
		return slices.ContainsFunc(serviceManager, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	})
}
