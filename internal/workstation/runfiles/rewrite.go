package runfiles

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/client-go/tools/clientcmd/api/v1"
	"sigs.k8s.io/yaml"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// pollInterval is how often the kubeconfig is checked if the system does not report changes.
const pollInterval = 20 * time.Millisecond

// RewrittenError says that the command's kubeconfig has an entry that leads around the proxy.
type RewrittenError struct {
	// Kind is "cluster" or "user", and Name is the entry's name.
	Kind, Name string
}

func (e *RewrittenError) Error() string {
	return fmt.Sprintf("the command has written the %s %.200q to its temporary kubeconfig", e.Kind, e.Name)
}

// WatchKubeconfig returns a [*RewrittenError] as soon as the command's kubeconfig has another server or credential,
// and restores the file. When ctx ends, it checks once more, and returns nil if there is none.
func (d *Directory) WatchKubeconfig(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changes := watchDirectory(ctx, d.path)
	var seen filestate.State
	for reported := true; ; reported = changes.wait(ctx) {
		ended := ctx.Err() != nil
		// On Windows, needless reading would make the command's renames fail.
		if reported || ended || !seen.Holds() {
			seen = filestate.Look([]string{d.kubeconfig()})
			if err := d.checkKubeconfig(); err != nil {
				d.restoreKubeconfig()
				return err
			}
		}
		if ended {
			return nil
		}
	}
}

// poll waits until the next check is due, or ctx ends.
func poll(ctx context.Context) { wake.Sleep(ctx, nil, time.After(pollInterval)) }

func (d *Directory) checkKubeconfig() error {
	for content := d.readKubeconfig(); ; {
		err := d.checkEntries(content)
		if err == nil {
			return nil
		}
		// A read during a write may have joined parts of two versions.
		first := content
		if content = d.readKubeconfig(); bytes.Equal(content, first) {
			return err
		}
	}
}

// readKubeconfig returns nothing for a file that is missing or cannot be read, which leads a client nowhere.
func (d *Directory) readKubeconfig() []byte {
	if info, err := os.Stat(d.kubeconfig()); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	content, _ := bounded.ReadFile(d.kubeconfig())
	return content
}

// checkEntries looks for a server or a credential that kuberelay has not written. Any beginning of a harmless file is
// harmless, because tools write in place. Names, contexts and TLS settings may change.
func (d *Directory) checkEntries(content []byte) error {
	if bytes.Equal(content, d.written) {
		return nil
	}
	var k v1.Config
	_ = yaml.Unmarshal(content, &k) // after an error, k has what could be read
	midLine := !bytes.HasSuffix(content, []byte("\n"))
	is := func(value, own string) bool {
		return value == "" || value == own || midLine && strings.HasPrefix(own, value)
	}
	for _, c := range k.Clusters {
		if !slices.ContainsFunc(d.servers, func(own string) bool { return is(strings.TrimSuffix(c.Cluster.Server, "/"), own) }) {
			return &RewrittenError{"cluster", c.Name}
		}
	}
	for _, u := range k.AuthInfos {
		if !is(u.AuthInfo.Token, d.token) || hasOtherCredential(&u.AuthInfo) {
			return &RewrittenError{"user", u.Name}
		}
	}
	return nil
}

// hasOtherCredential reports whether a user has any credential but a token.
func hasOtherCredential(u *v1.AuthInfo) bool {
	hasCertificate := u.ClientCertificate != "" || len(u.ClientCertificateData) > 0
	return hasCertificate || u.TokenFile != "" || u.Password != "" || u.Exec != nil || u.AuthProvider != nil
}

// restoreKubeconfig protects the time until the command's processes are killed, so a failure does not matter. It
// replaces the file, which may have become a link to the user's own kubeconfig.
func (d *Directory) restoreKubeconfig() {
	d.replaced, _ = d.readUnlessLinked() // it was just read
	original := d.kubeconfig() + ".kuberelay"
	if os.WriteFile(original, d.written, 0o600) == nil {
		_ = os.Rename(original, d.kubeconfig())
	}
}
