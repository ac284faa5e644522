package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
	"github.com/kuberelay/kuberelay/internal/cli/socketunit"
	"github.com/kuberelay/kuberelay/internal/issued"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// userKubeconfig is the file of --write-kubeconfig, which has a user's new certificate or token.
type userKubeconfig struct {
	auth, path string // the flags
	// token is used only if the user gets one, and tokenSHA256 is its hash.
	token, tokenSHA256 string

	// The following are set by write.
	created     bool
	certificate *issued.Certificate // nil for a token
	recordedIn  string              // the directory that has the certificate's record
	warnings    []string
	notes       []string
}

func (k *userKubeconfig) addFlags(cmd *cobra.Command, authHelp string) {
	cmd.Flags().StringVar(&k.auth, "auth", "", authHelp)
	cmd.Flags().StringVar(&k.path, "write-kubeconfig", "", "Path of the user's new kubeconfig, which must not exist yet.")
	complete(cmd, "auth", string(setup.AuthCertificate), string(setup.AuthToken))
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
	}
	k.token, k.tokenSHA256 = identify.NewToken()
	return nil
}

// write creates the file for a client of the configuration in file, and puts a certificate on record. Call undo if
// this or a later step fails.
func (k *userKubeconfig) write(ctx context.Context, cfg *config.Configuration, file, client string, auth setup.Auth) error {
	cfg = socketunit.Resolve(ctx, cfg)
	w := kubeconfigOptions{client: client, withoutFlags: true}
	var err error
	if auth == setup.AuthToken {
		err = w.useToken(cfg, k.token)
	} else {
		err = w.issue(cfg, file, client, defaultLifetime)
	}
	if err != nil {
		return err
	}
	kubeconfig, notes, err := w.kubeconfig(ctx, cfg)
	if err != nil {
		return err
	}
	kubeconfig.CurrentContext = grantedCluster(cfg, client, kubeconfig.CurrentContext)
	text, err := clientcmd.Write(*kubeconfig)
	if err != nil {
		return err
	}
	k.warnings = w.warnings
	k.notes = notes
	if l, _ := listenerOf(cfg, w.listener); reachOf(l) == onlyThisMachine {
		k.warnings = append(k.warnings, fmt.Sprintf("the kubeconfig works only on this machine, because the listener %s is at %s. "+
			"To serve other machines, see docs/hosts.md#add-hosts-to-a-single-host-installation", l.Name, l.Address))
	}
	if err := k.create(text); err != nil || w.issued == nil {
		return err
	}
	certificate, err := issued.Keep(filepath.Dir(file), client, w.issued.Certificate)
	if err != nil {
		return err
	}
	k.certificate = &certificate
	k.recordedIn = filepath.Dir(file)
	return nil
}

// grantedCluster returns the cluster in which a client's kubeconfig starts: the listener's default, unless the
// client has grants only for others.
func grantedCluster(cfg *config.Configuration, client, usual string) string {
	i := slices.IndexFunc(cfg.Clients, func(c config.Client) bool { return c.Name == client })
	grants := cfg.Clients[i].Grants
	if len(grants) == 0 || slices.ContainsFunc(grants, func(g config.Grant) bool { return g.Cluster == usual }) {
		return usual
	}
	return grants[0].Cluster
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
