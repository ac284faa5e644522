package doctor

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// process examines the running kuberelay with this configuration, and reports
// whether there is one. It leaves its status in d.running, for [doctor.statusFindings].
func (d *doctor) process(ctx context.Context, cfg *config.Configuration) (running bool, all []Finding) {
	f := &findings{of: "process"}
	if cfg.Admin.ControlSocket == "" {
		d.mayRun = true
		f.warn("process", "set admin.controlSocket, and restart kuberelay if it runs: drain, revoke and reload need it, too",
			"the configuration has no control socket, so a running process cannot be examined")
		return false, f.list
	}
	ctx, cancel := d.step(ctx)
	defer cancel()
	s, err := fetchStatus(ctx, cfg.Admin.ControlSocket)
	if errors.Is(err, admin.ErrNotRunning) {
		if found, lost := withoutControlSocket(ctx, cfg.Admin); lost {
			s = found
			err = nil
		}
	}
	switch {
	case errors.Is(err, admin.ErrNotRunning):
		f.warn("process", "start it: "+d.howToStart(), "%v", err)
		return false, f.list
	case err != nil:
		f.fail("process", d.whereItLogs(), "%v", err)
		return true, f.list
	}
	f.ok("process", "kuberelay %s has run for %s",
		s.Version, duration.HumanDuration(time.Duration(s.UptimeSeconds)*time.Second))
	if s.Version != d.options.Version && d.options.Version != "" {
		f.warn("process", "to complete the upgrade, "+d.howToRestart(),
			"it runs version %s, but this program is %s", s.Version, d.options.Version)
	}
	d.running = s
	d.checkConfigInEffect(f, cfg, s)
	return true, f.list
}

// statusFindings returns the problems in the status of the running process, and what it shows to work.
func (d *doctor) statusFindings(s admin.Status) []Finding {
	f := &findings{of: "process"}
	if r := s.Recording; r != nil && r.Error == "" {
		f.ok("shells", "exec sessions can be recorded in %s", r.Directory)
	}
	if s.RevokedTotal > 0 {
		f.ok("decisions", "revoked clients, people and credentials: %d", s.RevokedTotal)
	}
	for _, p := range s.Peers {
		f.of = "peer " + p.Name
		if !p.Self && p.State == admin.PeerAlive && p.UDP != admin.UDPBlocked {
			f.ok("gossip", "%s is %s", p.Address, p.State)
		}
	}
	for _, p := range cmp.Or(s.Relay, new(admin.RelayStatus)).Peers {
		f.of = "relay"
		if p.Error == "" {
			f.ok("relay", "%s at %s accepts this host", p.Name, p.Address)
		}
	}
	precise := strings.NewReplacer(
		diagnosis.Restart, d.howToRestart(), diagnosis.SeeLog, d.whereItLogs(), diagnosis.ConfigFile, d.options.File)
	for _, p := range diagnosis.Problems(s, time.Now()) {
		verdict := Warning
		if p.FailsDoctor {
			verdict = Failed
		}
		f.list = append(f.list, Finding{
			Of: p.Of, Check: p.Check, Verdict: verdict, Subject: p.Subject,
			Text: strings.ReplaceAll(p.Cause, "\n", "; "), Do: precise.Replace(p.Remedy),
		})
	}
	return f.list
}

// withoutControlSocket returns the status of a process that has lost its control socket, but
// still responds at its admin address.
func withoutControlSocket(ctx context.Context, c admin.Config) (s admin.Status, lost bool) {
	client, err := admin.NewAddressClient(c.Address)
	if err != nil {
		return s, false
	}
	defer client.Close()
	s, err = client.Status(ctx)
	return s, err == nil && slices.ContainsFunc(s.Files, func(f admin.FileStatus) bool { return f.Path == c.ControlSocket })
}

// checkConfigInEffect compares the file with the configuration that the process uses.
func (d *doctor) checkConfigInEffect(f *findings, cfg *config.Configuration, s admin.Status) {
	if s.Config == nil {
		return
	}
	if s.Config.LastReload != nil && !s.Config.LastReload.OK {
		return
	}
	same := s.Config.Hash == cfg.Hash()
	if s.Config.FileHash != "" {
		raw, err := strictyaml.ReadFile(d.options.File)
		if err != nil {
			return // reported above
		}
		sum := sha256.Sum256(raw)
		same = s.Config.FileHash == hex.EncodeToString(sum[:])
	}
	if !same {
		do := "run kuberelay reload, which applies it or says what is wrong"
		if filepath.IsAbs(s.Config.File) && !filestate.SameFile(d.options.File, s.Config.File) {
			do = "to apply it, run cp " + message.ShellWord(d.options.File) + " " + message.ShellWord(s.Config.File)
		}
		f.warn("in-force", do, "%s is not the configuration in effect (the process loaded %s)", d.options.File, s.Config.File)
		return
	}
	if len(s.Config.NeedRestart) == 0 {
		f.ok("in-force", "%s is in effect", d.options.File)
	}
}
