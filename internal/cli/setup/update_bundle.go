package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/history"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

// Sender is this host while it updates the others. Unlike [Add], it adds no host.
type Sender struct {
	// Config is the absolute path of the configuration file.
	Config string
	// Loaded is the SHA-256 of the file that the running process has loaded. No other file is sent.
	Loaded string
}

// hostFiles is a host's configuration while other commands wait.
type hostFiles struct {
	path string
	text []byte
	cfg  *config.Configuration
}

func withHostFiles(ctx context.Context, configPath string, do func(hostFiles) error) error {
	unlock, err := lockClusters(ctx, configPath)
	if err != nil {
		return err
	}
	defer unlock()
	text, cfg, err := readHostConfiguration(configPath)
	if err != nil {
		return err
	}
	return do(hostFiles{configPath, text, cfg})
}

// authority returns the CA, if the files may be sent.
func (s Sender) authority(f hostFiles) (*authority.Authority, error) {
	if s.Loaded != checksum(f.text) {
		return nil, fmt.Errorf("%s is not the file that the running kuberelay has loaded: if it has just changed, run this command again", s.Config)
	}
	return loadCA(s.Config, f.cfg.Host, nil)
}

// State returns the digest and the history of this host's files. It fails if a bundle could not contain them.
func (s Sender) State(ctx context.Context) (state history.State, warnings []string, _ error) {
	err := withHostFiles(ctx, s.Config, func(f hostFiles) error {
		a, err := s.authority(f)
		if err != nil {
			return err
		}
		b := emptyBundle(f.path, f.text, f.cfg)
		if err := b.addFiles(f.cfg, a); err != nil {
			return err
		}
		state, warnings = stateWith(b.ConfigDirectory, b.digest(f.cfg))
		return nil
	})
	return state, warnings, err
}

// RecordUpdate saves the history of [history.State.Merge]. asked is the state with which the receivers were compared.
func RecordUpdate(ctx context.Context, configPath string, asked history.State, receivers []history.History) (warnings []string, _ error) {
	err := withHostFiles(ctx, configPath, func(f hostFiles) error {
		state, _ := f.state() // [Sender.State] has returned the warnings
		if state.Digest != asked.Digest {
			return errors.New("this host's files have just changed: run this command again")
		}
		_, warnings = extendHistory(configPath, f.cfg, state.History, state.Merge(receivers))
		return nil
	})
	return warnings, err
}

// Bundle returns a new bundle for the named host. peers are the hosts that are not removed, beginning with this one.
// With force, the receiver takes the bundle whatever its history is.
func (s Sender) Bundle(ctx context.Context, name string, peers []config.HostPeer, force bool) (encoded []byte, warnings []string, _ error) {
	err := withHostFiles(ctx, s.Config, func(f hostFiles) error {
		a, err := s.authority(f)
		if err != nil {
			return err
		}
		isTarget := func(p config.HostPeer) bool { return p.Name == name }
		i := slices.IndexFunc(f.cfg.Host.Peers, isTarget)
		if i < 0 {
			return fmt.Errorf("%s is no longer in %s", name, f.cfg.Host.Path)
		}
		host := &config.Host{Name: name, Address: f.cfg.Host.Peers[i].Address}
		b, err := collectBundle(f.path, f.text, f.cfg, a, host, slices.DeleteFunc(slices.Clone(peers), isTarget))
		if err != nil {
			return err
		}
		b.Force = force
		warnings = slices.Concat(b.unsentWarnings(f.cfg), contextWarnings(f.cfg), b.contentWarnings(), b.addRecord(), b.addHistory(f.cfg))
		encoded, err = b.encode()
		return err
	})
	return encoded, warnings, err
}

// unsentWarnings names the shared files that the bundle lacks.
func (b *bundle) unsentWarnings(cfg *config.Configuration) (warnings []string) {
	for _, path := range b.Needs {
		if slices.Contains(sharedFiles(cfg), path) {
			warnings = append(warnings, fmt.Sprintf("%s is not sent, because it is outside %s: if it has changed, update each host's copy yourself",
				path, b.ConfigDirectory))
		}
	}
	return warnings
}

// ReplyToQuestion returns this host's reply to [history.Question].
func ReplyToQuestion(ctx context.Context, configPath string) (reply history.Reply, warnings []string, err error) {
	if configPath, err = filepath.Abs(configPath); err != nil {
		return reply, nil, err
	}
	err = withHostFiles(ctx, configPath, func(f hostFiles) error {
		reply.Host = f.cfg.Host.Name
		reply.HasKey = !authority.LacksKey(filepath.Dir(configPath))
		reply.State, warnings = f.state()
		return nil
	})
	return reply, warnings, err
}

// HowToUpdate says what to do on the host with the CA key so that the given host gets a new bundle.
func HowToUpdate(h *config.Host) string {
	if len(h.Directories) > 0 { // kuberelay hosts update would not find its files
		return "run kuberelay hosts add --replace " + h.Name + " > BUNDLE; here, run kuberelay renew BUNDLE"
	}
	return "run kuberelay hosts update " + h.Name
}
