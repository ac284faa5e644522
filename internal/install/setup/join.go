package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// JoinOptions say where to install a bundle.
type JoinOptions struct {
	// Bundle is what [Add] has printed.
	Bundle io.Reader
	// Dir is the absolute directory for all files; "": the directories of the host that wrote the bundle.
	Dir string
	// Packaged is the layout of the distribution package. Its Owner is used if the configuration goes into its
	// directory.
	Packaged Layout
	// ForClients is as in [Options].
	ForClients func(*config.Configuration) ([]byte, error)
}

// Joined says what was installed.
type Joined struct {
	Host *config.Host
	// Config is the path of the configuration file.
	Config   string
	Warnings []string
}

// Join installs a bundle. After an error, the machine is as it was, or the error says what is left.
func Join(ctx context.Context, o JoinOptions) (r Joined, err error) {
	b, err := hostbundle.Read(o.Bundle)
	if err != nil {
		return r, err
	}
	r.Host = b.Host()
	b.Needs = slices.DeleteFunc(b.Needs, func(path string) bool { return b.LeavesOut(path) && usercred.IsFile(path) })
	layout := Layout{Config: b.ConfigDirectory, Run: b.RunDirectory, Log: b.LogDirectory, State: b.StateDirectory}
	switch {
	case o.Dir != "":
		for _, from := range []string{layout.Config, layout.Run, layout.Log, layout.State} {
			moved := config.HostDirectory{From: from, To: o.Dir}
			if from != "" && from != o.Dir && !slices.Contains(r.Host.Directories, moved) {
				r.Host.Directories = append(r.Host.Directories, moved)
			}
		}
		layout = Layout{Config: o.Dir}
	case layout.Config == o.Packaged.Config:
		layout.Owner = o.Packaged.Owner
	}
	in := func(name string) string { return filepath.Join(layout.Config, name) }
	r.Config = in(b.Config.Name)
	paths := []string{r.Config, in(b.HostFile)}
	for _, f := range b.Files {
		paths = append(paths, in(f.Name))
	}
	if err := filechange.CheckAbsent(paths...); err != nil {
		return r, err
	}
	if err := checkMachine(ctx, b, r.Host); err != nil {
		return r, err
	}

	d := &filechange.Change{Owner: layout.Owner}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Undo())
		}
	}()
	createDirectories(d, layout)
	d.Public(in(b.HostFile), encodeHost(r.Host))
	var files []filechange.Replacement
	for _, f := range b.Files {
		f.Content = r.Host.Expand(f.Content) // a kubeconfig names other files
		installFile(d, layout.Config, f)
		files = append(files, filechange.Replacement{Path: in(f.Name), Content: f.Content})
	}
	if d.Err() != nil {
		return r, d.Err()
	}
	cfg, err := config.Parse(b.Config.Content, r.Config)
	if err != nil {
		return r, unusableConfiguration(err)
	}
	if r.Warnings, err = tryBundled(ctx, cfg, files); err != nil {
		return r, err
	}
	r.Warnings = append(r.Warnings, cfg.AbsentUsers()...)
	for _, c := range configdir.HostCertificates(cfg) {
		if leaf := leafOf(filestate.Content(c.CertFile)); leaf.Raw != nil && !isValid(leaf) {
			r.Warnings = append(r.Warnings, c.CertFile+" "+describeInvalid(leaf)+", and then update this host")
		}
	}
	for _, name := range b.Damaged {
		if !filestate.Exists(in(name)) {
			r.Warnings = append(r.Warnings, in(name)+" is missing, because the sender's copy is damaged: restore that, and update this host")
		}
	}
	// Only a configuration that kuberelay init has written has the listener for this kubeconfig.
	if forClients, unsuitable := o.ForClients(cfg); unsuitable == nil && !filestate.Exists(in(configdir.ClientKubeconfig)) {
		d.Public(in(configdir.ClientKubeconfig), forClients)
	}
	installState(d, b, cfg)
	// This comes last, because the package's unit starts only with this file.
	d.CreateAtomically(r.Config, b.Config.Secret, b.Config.Content)
	if d.Err() != nil {
		return r, d.Err()
	}
	if !slices.ContainsFunc(b.Needs, isFromSystemd) { // such a file exists only once the service runs
		if err := layout.checkLoads(r.Config); err != nil {
			return r, err
		}
	}
	configdir.NoteCreator(r.Config, b.Author)
	r.Warnings = slices.Concat(r.Warnings, takeRecord(b, layout.Config),
		saveRecord(layout.Config, layout.Owner, history.Record{}, firstRecord(b, layout.Config)))
	return r, nil
}

// unusableConfiguration explains why a bundle's configuration cannot be parsed.
func unusableConfiguration(err error) error {
	return fmt.Errorf("this kuberelay cannot use the bundle's configuration; if the host with the CA key runs a later release, install that release: %w", err)
}

// checkMachine returns an error unless this machine is the one for which the bundle was made, and has the
// files that are not in the bundle.
func checkMachine(ctx context.Context, b *hostbundle.Bundle, h *config.Host) error {
	if !isLocal(ctx, h.Address) {
		return fmt.Errorf("the bundle is for %q at the address %q, which is not this machine's: run kuberelay join there, "+
			"or write a new bundle with kuberelay hosts add --replace --address=IP", h.Name, h.Address)
	}
	return checkNeededFiles(b, h)
}

// checkNeededFiles returns an error unless this machine has the files that are not in the bundle.
func checkNeededFiles(b *hostbundle.Bundle, h *config.Host) error {
	var missing []error
	for _, path := range b.Needs {
		path = string(h.Expand([]byte(path)))
		if _, err := os.Stat(path); err != nil && !isFromSystemd(path) {
			missing = append(missing, fmt.Errorf("the configuration needs %q, which is not in the bundle: put this host's own file there, and run the command again", path))
		}
	}
	return errors.Join(missing...)
}
