package doctor

import (
	"crypto/x509"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Advice that names a command or a file must work as written: test/e2e/operator follows it.

// The packaged units read their configuration here, and commands use it by default.
const (
	packagedDirectory = "/etc/kuberelay"
	packagedFile      = packagedDirectory + "/config.yaml"
)

// commandWithConfig matches the commands in advice that take --config. A command followed by "there" is
// meant for another host. It works on text because some advice comes from the running process: see peering.Explain.
var commandWithConfig = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`kuberelay (certificates|check|hosts (remove|undrain|update)|kubeconfig|rbac|reload|renew|revoke|serve|status|users (add|reissue))\b( there)?`)
})

// withConfigFlag adds --config to the commands in advice, unless the default file was examined.
func (d *doctor) withConfigFlag(found []Finding) []Finding {
	if d.options.File == packagedFile {
		return found
	}
	for i := range found {
		found[i].Do = commandWithConfig().ReplaceAllStringFunc(found[i].Do, func(words string) string {
			if strings.HasSuffix(words, " there") {
				return words
			}
			return words + " --config=" + message.ShellWord(d.options.File)
		})
	}
	return found
}

// remedy returns the remedy for a cause at one of a cluster's servers.
func (d *doctor) remedy(s *clusterState, why cause.Cause) string {
	return why.Remedy(cause.Reader{Operator: d.options.File != "", ViaHosts: s.viaHosts})
}

// setting chooses between the advice for a command line, and that for a configuration file.
func (d *doctor) setting(withFlags, withFile string) string {
	if d.options.File == "" {
		return withFlags
	}
	return withFile
}

// compareWith is the remedy for [cause.UnauthorizedHere], with the name of the other server.
func compareWith(accepting *server) string {
	return accepting.id + " accepts it: " + cause.CredentialDisputed.Remedy(cause.Reader{})
}

// unit returns the packaged unit that reads the configuration; "" if there is none.
func (d *doctor) unit() string {
	instance, isYAML := strings.CutSuffix(filepath.Base(d.options.File), ".yaml")
	switch {
	case d.options.File == packagedFile:
		return "kuberelay"
	case filepath.Dir(d.options.File) == packagedDirectory && isYAML:
		return message.ShellWord("kuberelay@" + instance)
	}
	return ""
}

// howToStart is the advice if no process runs.
func (d *doctor) howToStart() string {
	if unit := d.unit(); unit != "" {
		return "run systemctl start " + unit
	}
	return "as the user " + fileperm.Self() + ", run kuberelay serve"
}

// howToRestart is the advice if the process has to start again.
func (d *doctor) howToRestart() string {
	if unit := d.unit(); unit != "" {
		return "run systemctl restart " + unit
	}
	return diagnosis.Restart
}

// whereItLogs is the advice if only the process's log has the cause.
func (d *doctor) whereItLogs() string {
	if unit := d.unit(); unit != "" {
		return diagnosis.SeeLog + ": journalctl -u " + unit
	}
	return diagnosis.SeeLog
}

// howToRenew is the advice for one of this host's own certificates.
func (d *doctor) howToRenew(certFile string) string {
	dir := filepath.Dir(d.options.File)
	chain, _ := authority.ReadChain(certFile) // a file that cannot be read has its own finding
	authorities, _ := authority.ReadChain(filepath.Join(dir, authority.CertFile))
	issued := func(by *x509.Certificate) bool { return chain[0].CheckSignatureFrom(by) == nil }
	switch {
	case len(chain) > 0 && authority.SelfSigned(chain[0]):
		return "renew it: run kuberelay renew --replace-self-signed, and hand out new kubeconfigs"
	case len(chain) == 0 || !slices.ContainsFunc(authorities, issued):
		return "renew it with the CA that issued it, and replace " + certFile + ": kuberelay reads it again by itself"
	case authority.LacksKey(dir) && d.own != nil:
		return "renew it: on the host with the CA key, " + setup.HowToUpdate(d.own)
	}
	return "renew it: run kuberelay renew"
}

// howToRenew is the advice for a token that init or join wrote.
const howToRenew = "if init or join wrote it, run kuberelay renew --kubeconfig="

// howToRenewCredential appends the renewal command to the advice do, if a configuration file is examined.
// kubeconfig is the path of the credential's kubeconfig, if it has one.
func (d *doctor) howToRenewCredential(do, kubeconfig string) string {
	switch cluster, client, stored := usercred.Parse(kubeconfig); {
	case d.options.File == "":
		return do
	case stored:
		return do + "; run " + usercred.RenewCommand(cluster, client)
	case kubecred.LoadForHealthChecks(kubeconfig) != nil: // this one should not be an administrator's
		return do + "; " + howToRenew + "KUBECONFIG"
	}
	return do + "; " + howToRenew + "ADMIN_KUBECONFIG"
}

// applyRoles is the advice if a cluster's roles do not fit the configuration.
func applyRoles(cluster string) string {
	return "apply the roles that kuberelay rbac --cluster=" + message.ShellWord(cluster) + " prints"
}
