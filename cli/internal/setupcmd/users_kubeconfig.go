package setupcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// userKubeconfig is the file of --write-kubeconfig, which has a user's new certificate or token.
type userKubeconfig struct {
	auth, path, prefix string // the flags
	lifetime           time.Duration
	lifetimeSet        bool
	// replaces is true if the user had a kubeconfig before.
	replaces bool
	cutoffs  cutoffs // see [kubeconfigOptions]
	// token is used only if the user gets one, and tokenSHA256 is its hash.
	token, tokenSHA256 string

	// The following are set by write.
	created     bool
	certificate *issued.Certificate // nil for a token
	recordedIn  string              // the directory that has the certificate's record
	warnings    []string
	notes       []string
	undecided   error // says that the kubeconfig starts in no cluster
}

func (k *userKubeconfig) addFlags(cmd *cobra.Command, authHelp string) {
	cmd.Flags().StringVar(&k.auth, "auth", "", authHelp)
	cmd.Flags().StringVar(&k.path, "write-kubeconfig", "", "Path of the user's new kubeconfig, which must not exist yet.")
	cmd.Flags().DurationVar(&k.lifetime, "valid-for", defaultLifetime, "Lifetime of the new certificate. Not for a token.")
	addContextPrefixFlag(cmd, &k.prefix)
	command.Complete(cmd, "valid-for")
	command.Complete(cmd, "auth", string(setup.AuthCertificate), string(setup.AuthToken))
}

// prepare checks the flags, and generates the token.
func (k *userKubeconfig) prepare(cmd *cobra.Command) error {
	switch auth := setup.Auth(k.auth); {
	case cmd.Flags().Changed("auth") && auth != setup.AuthCertificate && auth != setup.AuthToken:
		return fmt.Errorf("--auth %q: want certificate or token", k.auth)
	case k.path == "":
		return errors.New("--write-kubeconfig is missing: name the file for the user's new kubeconfig")
	case k.path == "-":
		return errors.New("--write-kubeconfig needs a file, because the kubeconfig is secret")
	case k.lifetime <= 0:
		return errors.New("--valid-for must be more than zero")
	}
	k.lifetimeSet = cmd.Flags().Changed("valid-for")
	k.token, k.tokenSHA256 = identify.NewToken()
	return errors.Join(k.checkLifetime(setup.Auth(k.auth)), checkContextPrefix(k.prefix))
}

func (k *userKubeconfig) checkLifetime(auth setup.Auth) error {
	if auth == setup.AuthToken && k.lifetimeSet {
		return errors.New("--valid-for is only for a certificate: to limit a token, add expires beside its tokenSHA256 in the configuration")
	}
	return nil
}

// write creates the file for a client of the configuration in file, and puts a certificate on record. It returns the
// cluster in which the kubeconfig starts, if any. Call undo if this or a later step fails.
func (k *userKubeconfig) write(
	ctx context.Context, cfg *config.Configuration, file, client string, auth setup.Auth,
) (start string, err error) {
	if err := k.checkLifetime(auth); err != nil {
		return "", err
	}
	cfg = socketunit.Resolve(ctx, cfg)
	w := kubeconfigOptions{client: client, prefix: k.prefix, cutoffs: k.cutoffs, withoutFlags: true}
	if auth == setup.AuthToken {
		err = w.useToken(cfg, k.token)
	} else {
		err = w.issue(ctx, cfg, file, client, k.lifetime)
	}
	if err != nil {
		return "", err
	}
	kubeconfig, notes, err := w.kubeconfig(ctx, cfg)
	if err != nil {
		return "", err
	}
	w.startInGrantedCluster(kubeconfig, cfg)
	if k.replaces {
		if err := k.keepStart(&w, kubeconfig, cfg, file); err != nil {
			return "", err
		}
	}
	k.warnings = w.warnings
	k.notes = notes
	if k.undecided == nil {
		start = w.start(kubeconfig)
		k.notes = append(k.notes, describeStart(kubeconfig))
	}
	l, _ := listenerOf(cfg, w.listener) // it was just chosen
	k.describeReach(l)
	text, err := clientcmd.Write(*kubeconfig)
	if err != nil {
		return "", err
	}
	if err := k.create(text); err != nil || w.issued == nil {
		return start, err
	}
	certificate, err := issued.Keep(filepath.Dir(file), client, w.issued.Certificate)
	if err != nil {
		return "", err
	}
	k.certificate = &certificate
	k.recordedIn = filepath.Dir(file)
	return start, nil
}

// noStart is the current context of a kubeconfig that starts in no cluster. No context has that name, which kubectl
// quotes in its error. With an empty one, kubectl would take that of another file in KUBECONFIG, or its pod's cluster.
const noStart = "choose one with kubectl config use-context"

// keepStart makes a kubeconfig start where the one that it replaces did. Without a record, it keeps the default,
// unless that is doubtful. A token then stays, because a program cannot choose. A certificate is replaced, so that a
// stolen one is revoked, and its user has to choose.
func (k *userKubeconfig) keepStart(w *kubeconfigOptions, kubeconfig *api.Config, cfg *config.Configuration, file string) error {
	recorded, err := w.startAsRecorded(kubeconfig, cfg, file)
	if err != nil || recorded || len(kubeconfig.Contexts) == 1 {
		return err
	}
	if other := w.otherLikelyStart(kubeconfig, cfg); other != "" {
		if w.token != "" {
			return w.doubtError(kubeconfig, cfg, file, other)
		}
		k.undecided = fmt.Errorf("the certificate is replaced, but %s starts in no cluster, because %s. Before you hand it over, "+
			"run kubectl --kubeconfig=%s config use-context NAME. For later kubeconfigs, %s",
			k.path, w.describeDoubt(kubeconfig, other), message.ShellWord(k.path), setup.DescribeStartEdit(filepath.Dir(file), w.client, "CLUSTER"))
		kubeconfig.CurrentContext = noStart
		return nil
	}
	w.warn("it is not on record in which cluster the last kubeconfig of %s started, and this one starts in %s: "+
		"if that is wrong, run kubectl --kubeconfig=%s config use-context NAME, and correct start-clusters.json beside the configuration",
		w.client, w.start(kubeconfig), message.ShellWord(k.path))
	return nil
}

// describeReach says from where a kubeconfig for a listener works, and how it survives the loss of this host.
func (k *userKubeconfig) describeReach(l *config.Listener) {
	switch {
	case reachOf(l) == onlyThisMachine:
		k.warnings = append(k.warnings, fmt.Sprintf("the kubeconfig works only on this machine, because the listener %s is at %s. "+
			"To serve other machines, see docs/hosts.md#add-hosts-to-a-single-host-installation", l.Name, l.Address))
	case l.AdvertiseURL != "" && l.SharedName == "":
		k.notes = append(k.notes, fmt.Sprintf("kubectl alone reaches only this host. To fail over between hosts, put kuberelay in front, as in: "+
			"kuberelay run --kubeconfig=%s -- kubectl get pods", message.ShellWord(filepath.Base(k.path))))
	}
}

// create writes the file directly, so that no temporary file has the secret.
func (k *userKubeconfig) create(text []byte) error {
	f, err := os.OpenFile(k.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("--write-kubeconfig: %s exists, so nothing was changed: name a new file, or delete that one", message.ShellWord(k.path))
	}
	if err == nil {
		k.created = true
		err = errors.Join(writeSecret(f, text), f.Sync(), f.Close())
	}
	if err != nil {
		return fmt.Errorf("--write-kubeconfig: %w, so nothing was changed: name a file that you can create", err)
	}
	return nil
}

// undo deletes what write has created. A certificate stays on record unless its key is gone.
func (k *userKubeconfig) undo() error {
	if !k.created {
		return nil
	}
	if err := os.Remove(k.path); err != nil || k.certificate == nil {
		return err
	}
	return issued.Discard(k.recordedIn, *k.certificate)
}

// describe says what the file has.
func (k *userKubeconfig) describe() string {
	text := fmt.Sprintf("Wrote %s, with a new token.\n", k.path)
	if k.certificate != nil {
		text = fmt.Sprintf("Wrote %s, with a certificate that expires on %s.\n", k.path, k.certificate.ExpiresAt.UTC().Format(time.DateOnly))
	}
	for _, note := range k.notes {
		text += "note: " + note + "\n"
	}
	return text
}

// handOver is the step that gives a user the file.
func (k *userKubeconfig) handOver(user string) string {
	if k.certificate == nil {
		return fmt.Sprintf("Store %s as a secret of %s, and delete it here.", k.path, user)
	}
	return fmt.Sprintf("Give %s to %s over a secure connection, and delete it here.", k.path, user)
}
