package doctor

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Advice that names a command or a file must work as written: test/e2e/operator follows it.

// The packaged units read their configuration here, and commands use it by default.
const (
	packagedDirectory = "/etc/kuberelay"
	packagedFile      = packagedDirectory + "/config.yaml"
)

// command matches the commands in advice that take --config. With "there", one is for another host.
var command = regexp.MustCompile(`kuberelay (certificates|check|hosts (remove|undrain)|kubeconfig|rbac|reload|renew|revoke|serve|status)\b( there)?`)

// forThisFile makes the commands in advice address the configuration that was examined.
func (d *doctor) forThisFile(found []Finding) []Finding {
	if d.options.File == packagedFile {
		return found
	}
	for i := range found {
		found[i].Do = command.ReplaceAllStringFunc(found[i].Do, func(words string) string {
			if strings.HasSuffix(words, " there") {
				return words
			}
			return words + " --config=" + message.ShellWord(d.options.File)
		})
	}
	return found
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
	return "restart kuberelay"
}

// whereItLogs is the advice if only the process's log has the cause.
func (d *doctor) whereItLogs() string {
	if unit := d.unit(); unit != "" {
		return "see its log: journalctl -u " + unit
	}
	return "see its log"
}

// howToRenew is the advice for one of this host's own certificates.
func (d *doctor) howToRenew(certFile string) string {
	dir := filepath.Dir(d.options.File)
	chain, _ := authority.ReadChain(certFile) // a file that cannot be read has its own finding
	authorities, _ := authority.ReadChain(filepath.Join(dir, authority.CertFile))
	_, noKey := os.Stat(filepath.Join(dir, authority.KeyFile))
	issued := func(by *x509.Certificate) bool { return chain[0].CheckSignatureFrom(by) == nil }
	switch {
	case len(chain) > 0 && authority.SelfSigned(chain[0]):
		return "renew it: run kuberelay renew --replace-self-signed, and hand out new kubeconfigs"
	case len(chain) == 0 || !slices.ContainsFunc(authorities, issued):
		return "renew it with the CA that issued it, and replace " + certFile + ": kuberelay reads it again by itself"
	case noKey != nil && d.own != nil:
		return "renew it: on the host that has " + authority.KeyFile + ", run kuberelay hosts add --replace " + d.own.Name + " > BUNDLE; here, run kuberelay renew BUNDLE"
	}
	return "renew it: run kuberelay renew"
}

// howToRenew says how a token of kuberelay's own setup is renewed.
const howToRenew = "if init or join wrote it, run kuberelay renew --kubeconfig=ADMIN_KUBECONFIG"

// howToRenewCredential adds to advice about a credential what applies on a host of the service.
func (d *doctor) howToRenewCredential(do string) string {
	if d.options.File == "" {
		return do
	}
	return do + "; " + howToRenew
}

// applyRoles is the advice if a cluster's roles do not fit the configuration.
func applyRoles(cluster string) string {
	return "apply the roles that kuberelay rbac --cluster=" + message.ShellWord(cluster) + " prints"
}
