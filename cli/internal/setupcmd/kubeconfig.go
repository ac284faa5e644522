package setupcmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
)

const kubeconfigLong = `Print a kubeconfig that connects kubectl to a listener. It has one context for
each cluster, and starts in the listener's default cluster.

With --client, the kubeconfig is ready to use on another machine. It contains a
new certificate and private key for an existing client, so keep it secret. Run
the command on the host with the CA key. Unless --listener or --cluster selects
another cluster, the kubeconfig starts where the client's last one from
"kuberelay users add" or "users reissue" did. "kuberelay certificates" lists the
issued certificates.

Without --client, the kubeconfig contains no secrets. How kubectl authenticates
depends on the listener's identify setting:

  bearer  kubectl runs "kuberelay credential" to get short-lived tokens. This
          needs TLS, and another listener with uid on a Unix socket.
  oidc    kubectl runs "kuberelay login", which opens a browser when needed.
  uid     On a loopback address, kubectl needs no credential.

For a shared listener, each context uses the path /clusters/NAME, and the port
of a listener that serves that cluster by default. The command warns if there is
no such listener, because a program that drops the path would then reach a
different cluster.

So that "kuberelay proxy" can fail over between hosts, the kubeconfig also lists
the listener's advertiseURL on this host and its peers. kubectl ignores that
list. The command gets the peers from the running process and from host.yaml.`

// NewKubeconfig returns the command kuberelay kubeconfig.
func NewKubeconfig(s command.Streams) *cobra.Command {
	var file, client string
	var lifetime time.Duration
	var w kubeconfigOptions
	cmd := &cobra.Command{
		Use:   "kubeconfig (--listener=NAME | --client=NAME) [options]",
		Short: "Print a kubeconfig for a listener's clients",
		Long:  kubeconfigLong,
		Example: `# For alice's laptop
COMMAND --client=alice > alice.kubeconfig

# Name the contexts lab-prod and lab-staging, to avoid name conflicts
COMMAND --client=alice --context-prefix=lab- > lab.kubeconfig

# For all clients on this machine that are matched by uid or unixUser
COMMAND --listener=team > /etc/kuberelay/client.kubeconfig

# For people on other machines, who log in with OpenID Connect
COMMAND --listener=people --server=relay.example.org:8443

# For a client with a certificate on another machine
COMMAND --listener=team --server=relay.example.org:8443 \
  --client-certificate=alice.crt --client-key=alice.key`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if w.listener == "" && client == "" {
				return command.NewUsageError(cmd, errors.New("--listener is missing"))
			}
			if (w.certificate == "") != (w.key == "") {
				return command.NewUsageError(cmd, errors.New("--client-certificate and --client-key go together"))
			}
			if several(w.certificate, w.socket, w.issuer+strings.Join(w.loginArgs, "")) {
				return command.NewUsageError(cmd, errors.New("use only one of --socket (token), --client-certificate and --issuer (OpenID Connect)"))
			}
			if several(client, w.certificate+w.socket+w.issuer+strings.Join(w.loginArgs, "")) {
				return command.NewUsageError(cmd, errors.New("--client cannot be combined with --socket, --client-certificate or --issuer"))
			}
			lacksClient := client == "" && cmd.Flags().Changed("valid-for")
			if lifetime <= 0 || lacksClient {
				return command.NewUsageError(cmd, errors.New("--valid-for needs --client, and must be more than zero"))
			}
			if err := checkContextPrefix(w.prefix); err != nil {
				return command.NewUsageError(cmd, err)
			}
			w.client = client
			namedListener := w.listener
			c, err := configfile.Read(file)
			if err != nil {
				return err
			}
			if client != "" {
				if err := w.issue(cmd.Context(), c, file, client, lifetime); err != nil {
					return err
				}
			}
			k, notes, err := w.kubeconfig(cmd.Context(), socketunit.Resolve(cmd.Context(), c))
			if err != nil {
				return err
			}
			if client != "" {
				if err := w.chooseStart(cmd.Context(), k, c, file, namedListener); err != nil {
					return err
				}
				notes = append(notes, describeStart(k))
			}
			text, err := clientcmd.Write(*k)
			if err != nil {
				return err
			}
			for _, warning := range w.warnings {
				fmt.Fprintln(s.Err, "warning: "+warning)
			}
			for _, note := range notes {
				fmt.Fprintln(s.Err, "note: "+note)
			}
			if client != "" {
				return w.recordAndPrint(cmd.Context(), s, c, file, text)
			}
			_, err = s.Out.Write(text)
			return err
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&file, "config", configfile.Default, "Path to the configuration file.")
	fs.StringVar(&w.listener, "listener", "",
		"Name of the listener to connect to. Default with --client: the first listener that trusts the installation's CA.")
	fs.StringVar(&client, "client", "",
		"Name of the client to issue a certificate for. The client must match on certificate.commonName.")
	fs.DurationVar(&lifetime, "valid-for", defaultLifetime, "Lifetime of the certificate that --client issues.")
	command.Complete(cmd, "valid-for")
	configfile.Complete(cmd, &file, "client", configfile.ClientNames)
	fs.StringSliceVar(&w.clusters, "cluster", nil,
		"Names of the clusters to write contexts for. Comma-separated; can be repeated. Default: all clusters that the listener serves.")
	addContextPrefixFlag(cmd, &w.prefix)
	fs.StringVar(&w.server, "server", "",
		"HOST:PORT at which clients reach the listener, if it differs from its sharedName, advertiseURL or address.")
	fs.StringVar(&w.authority, "certificate-authority", "",
		"Path to the certificate authority to embed in the kubeconfig, such as that of an ingress. Default: the last certificate of the listener's chain, if it is self-signed.")
	fs.StringVar(&w.socket, "socket", "",
		"Path to the Unix socket that issues tokens. Default: the socket of a listener that authenticates clients by uid.")
	fs.StringVar(&w.issuer, "issuer", "",
		"Name or URL of the OIDC issuer that clients log in with. Default: the only configured "+
			"issuer, unless clients can get tokens from a socket.")
	fs.StringArrayVar(&w.loginArgs, "login-arg", nil,
		`Extra flag for the "kuberelay login" command in the kubeconfig, such as --callback-port=8000. Can be repeated.`)
	command.Complete(cmd, "login-arg")
	fs.StringVar(&w.command, "command", "kuberelay", "Path to the kuberelay binary on the client's machine.")
	fs.StringVar(&w.certificate, "client-certificate", "", "Path to the client's certificate on its machine.")
	fs.StringVar(&w.key, "client-key", "", "Path to the client's key on its machine.")
	command.Complete(cmd, "server")
	command.Complete(cmd, "issuer")
	configfile.Complete(cmd, &file, "listener", func(c *config.Configuration) (names []string) {
		for _, l := range c.Listeners {
			names = append(names, l.Name)
		}
		return names
	})
	configfile.Complete(cmd, &file, "cluster", setup.ClusterNames)
	return cmd
}

// several reports whether more than one of the texts is not empty.
func several(texts ...string) bool {
	return len(slices.DeleteFunc(texts, func(s string) bool { return s == "" })) > 1
}

// served returns the clusters to write contexts for, the listener's own first.
func (w *kubeconfigOptions) served(c *config.Configuration, l *config.Listener) ([]string, error) {
	var all []string
	if l.Cluster != "" {
		all = append(all, l.Cluster)
	}
	if l.Mode == config.Shared {
		for _, name := range setup.ClusterNames(c) {
			if name != l.Cluster {
				all = append(all, name)
			}
		}
	}
	if len(w.clusters) == 0 {
		return all, nil
	}
	for _, name := range w.clusters {
		if !slices.Contains(all, name) {
			return nil, fmt.Errorf("--cluster: listener %s does not serve %q: it serves %s",
				l.Name, name, strings.Join(all, ", "))
		}
	}
	return slices.DeleteFunc(all, func(name string) bool { return !slices.Contains(w.clusters, name) }), nil
}
