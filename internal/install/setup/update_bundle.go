package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
)

// Sender is this host while it updates the others. Unlike [Add], it adds no host. It implements [hostupdate.Files].
type Sender struct {
	// Config is the absolute path of the configuration file.
	Config string
}

// hostFiles is a host's configuration while other commands wait.
type hostFiles struct {
	path string
	text []byte
	cfg  *config.Configuration
}

func withHostFiles(ctx context.Context, configPath string, do func(hostFiles) error) error {
	unlock, err := configdir.Lock(ctx, configPath)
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
func (s Sender) authority(f hostFiles, running admin.Status) (*authority.Authority, error) {
	if running.Config == nil || running.Config.FileHash != history.Hash(f.text) {
		return nil, fmt.Errorf("%s is not the file that the running kuberelay has loaded: if it has just changed, run this command again", s.Config)
	}
	return loadCA(s.Config, f.cfg.Host, nil)
}

// State returns the digest and the history of this host's files. It fails if a bundle could not contain them.
func (s Sender) State(ctx context.Context, running admin.Status) (state history.State, warnings []string, _ error) {
	err := withHostFiles(ctx, s.Config, func(f hostFiles) error {
		a, err := s.authority(f, running)
		if err != nil {
			return err
		}
		b := emptyBundle(f.path, f.text, f.cfg)
		if err := addFiles(b, f.cfg, a, findDamage(f.path, f.cfg)); err != nil {
			return err
		}
		var saved history.Record
		saved, warnings = readRecord(b.ConfigDirectory)
		state = history.State{Digest: digestOf(b, f.cfg), Position: saved.Position}
		return nil
	})
	return state, warnings, err
}

// Record saves the history of [history.State.Merge]. asked is the state with which the receivers were compared.
func (s Sender) Record(ctx context.Context, asked history.State, receivers []history.State) (warnings []string, _ error) {
	err := withHostFiles(ctx, s.Config, func(f hostFiles) error {
		dir := filepath.Dir(f.path)
		saved, _ := readRecord(dir) // [Sender.State] has returned the warnings
		state := history.State{Digest: f.digest(findDamage(f.path, f.cfg)), Position: saved.Position}
		if state.Digest != asked.Digest {
			return errors.New("this host's files have just changed: run this command again")
		}
		warnings = saveRecord(dir, configdir.SecretsOwner(f.path, f.cfg), saved, saved.WithHistory(state.Merge(receivers)))
		return nil
	})
	return warnings, err
}

// Unlist takes a host off the list of peers.
func (s Sender) Unlist(ctx context.Context, own *config.Host, name string) error {
	return RemovePeer(ctx, own, s.Config, name)
}

// Bundle returns a new bundle for a host.
func (s Sender) Bundle(ctx context.Context, running admin.Status, to hostupdate.Receiver) (result hostupdate.Bundle, _ error) {
	err := withHostFiles(ctx, s.Config, func(f hostFiles) error {
		a, err := s.authority(f, running)
		if err != nil {
			return err
		}
		isTarget := func(p config.HostPeer) bool { return p.Name == to.Name }
		i := slices.IndexFunc(f.cfg.Host.Peers, isTarget)
		if i < 0 {
			return fmt.Errorf("%s is no longer in %s", to.Name, f.cfg.Host.Path)
		}
		host := &config.Host{Name: to.Name, Address: f.cfg.Host.Peers[i].Address}
		b, leftOut, err := f.collectBundle(a, host, slices.DeleteFunc(slices.Clone(to.Peers), isTarget))
		if err == nil && !to.Keeps {
			err = checkStarts(b)
		}
		if err != nil {
			return err
		}
		b.Force = to.Force
		b.Report = true
		result.LeftOut = leftOut
		result.Warnings = slices.Concat(unsentWarnings(b, f.cfg), contextWarnings(b, f.cfg), contentWarnings(b), addRecord(b),
			addHistory(b, f, running.Config))
		result.Text, err = b.Encode()
		return err
	})
	return result, err
}

// unsentWarnings names the shared files that the bundle lacks, because they are in another directory.
func unsentWarnings(b *hostbundle.Bundle, cfg *config.Configuration) (warnings []string) {
	shared := setOf(configdir.SharedFiles(cfg))
	for _, path := range b.ForeignNeeds() {
		if shared[path] {
			warnings = append(warnings, fmt.Sprintf("%s is not sent, because it is outside %s: if it has changed, update each host's copy yourself",
				path, b.ConfigDirectory))
		}
	}
	return warnings
}

// ReplyToQuestion returns this host's reply to [history.Question], without the removed hosts.
func ReplyToQuestion(ctx context.Context, configPath string) (reply history.Reply, warnings []string, err error) {
	if configPath, err = filepath.Abs(configPath); err != nil {
		return reply, nil, err
	}
	err = withHostFiles(ctx, configPath, func(f hostFiles) error {
		reply.Host = f.cfg.Host.Name
		reply.HasKey = !authority.LacksKey(filepath.Dir(configPath))
		reply.Keeps = true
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
