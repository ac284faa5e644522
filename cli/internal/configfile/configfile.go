package configfile

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// ClientNames returns the names of a configuration's clients.
func ClientNames(c *config.Configuration) (names []string) {
	for i := range c.Clients {
		names = append(names, c.Clients[i].Name)
	}
	return names
}

// ServiceUser returns the user that the package runs kuberelay as; nil if there is none.
func ServiceUser() *filechange.Owner {
	// Named waits for a slow directory service. If the user were missed, root would own the service's secrets.
	u, err := daemonuser.Named(context.Background(), fileperm.ServiceUser)
	if err != nil {
		return nil
	}
	return &filechange.Owner{UID: u.UID, GID: u.GID}
}

// packaged reports whether file is the configuration that the packaged systemd unit uses.
func packaged(file string) bool { return file == Default && ServiceUser() != nil }

// Flag returns the flag that commands need to find a configuration file, with a space before it. It quotes
// the path for a shell.
func Flag(file string) string {
	if file == Default {
		return ""
	}
	return " --config=" + message.ShellWord(file)
}

// StartCommand returns the command that starts kuberelay with a configuration file.
func StartCommand(file string) string {
	if packaged(file) {
		return "systemctl enable --now kuberelay"
	}
	return "kuberelay serve" + Flag(file)
}

// RestartCommand says how to restart the kuberelay that uses a configuration file.
func RestartCommand(file string) string {
	if packaged(file) {
		return "systemctl restart kuberelay"
	}
	return "stop kuberelay, and start it again"
}

// Default is the path in the packages' systemd unit.
const Default = "/etc/kuberelay/config.yaml"

// Read reads the configuration file but none of the files that it names:
// writing a kubeconfig needs no secrets.
func Read(path string) (*config.Configuration, error) {
	data, err := strictyaml.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("--config: %w", err)
	}
	return config.Parse(data, path)
}

// Complete completes the values of a flag with names from the configuration at path.
func Complete(cmd *cobra.Command, path *string, flag string, names func(*config.Configuration) []string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		c, err := Read(*path)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return names(c), cobra.ShellCompDirectiveNoFileComp
	})
}

// CommonNameOf returns the common name by which a certificate matches a client.
func CommonNameOf(c *config.Configuration, client string) (string, error) {
	i := slices.IndexFunc(c.Clients, func(candidate config.Client) bool { return candidate.Name == client })
	if i < 0 {
		return "", fmt.Errorf("--client: the configuration has no client %q: to add a user with a certificate, use kuberelay users add --auth=certificate", client)
	}
	matches := c.Clients[i].Match
	j := slices.IndexFunc(matches, func(m identify.Match) bool { return issued.CommonName(m) != "" })
	if j < 0 {
		return "", fmt.Errorf("--client: %s is not matched by a certificate's name: add {certificate: {commonName: %[1]q}} to its match", client)
	}
	return matches[j].Certificate.CommonName, nil
}

// LacksCAKey reports whether the CA key is known to be absent from the directory of a configuration file.
func LacksCAKey(file string) bool { return authority.LacksKey(filepath.Dir(file)) }
