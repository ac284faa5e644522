package doctor

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// process examines the running kuberelay with this configuration, and reports
// whether there is one.
func (d *doctor) process(ctx context.Context, cfg *config.Configuration) (running bool, all []Finding) {
	f := &findings{of: "process"}
	if cfg.Admin.ControlSocket == "" {
		f.warn("process", "set admin.controlSocket: drain, revoke and reload need it, too",
			"the configuration has no control socket, so a running process cannot be examined")
		return false, f.list
	}
	ctx, cancel := d.step(ctx)
	defer cancel()
	s, err := fetchStatus(ctx, cfg.Admin.ControlSocket)
	if errors.Is(err, admin.ErrNotRunning) {
		if found, lost := withoutControlSocket(ctx, cfg.Admin); lost {
			s, err = found, nil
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
	for _, c := range s.Clusters {
		if !c.Ready {
			f.fail("served", "see the findings of the cluster", "cluster %s: %s", c.Name, c.Reason)
		}
	}
	for _, c := range s.Credentials {
		if c.Error != "" {
			f.fail("credentials", "see the findings of the credential, and the log", "credential %s: %s", c.Name, c.Error)
		}
	}
	for _, i := range s.Issuers {
		if i.Error != "" {
			f.fail("issuers", issuerAdvice(i.Cause, i.Error), "it cannot fetch the keys of %s: %s", i.URL, i.Error)
		}
	}
	if s.Audit != nil && s.Audit.Error != "" {
		f.fail("recording", "free some space, or make the file system writable: it resumes by itself",
			"audit events cannot be written: %s", s.Audit.Error)
	}
	checkRecording(f, s.Recording)
	decisions(f, s)
	if s.StateLost != "" {
		f.warn("state", "see docs/changes.md#back-up-and-restore", "%s", s.StateLost)
	}
	if s.WebhookError != "" {
		f.warn("webhook", "repair the receiver, or correct its address; kuberelay requests has what approvers have missed",
			"the latest notice was not accepted: %s", s.WebhookError)
	}
	for _, file := range s.Files {
		f.fail("files", "remove the cause: kuberelay tries again every second; do not restart it before",
			"the %s %s cannot be used: %s", file.What, file.Path, file.Error)
	}
	return true, slices.Concat(f.list, drainedHosts(s), d.peers(s), relay(s))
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
	if r := s.Config.LastReload; r != nil && !r.OK {
		f.fail("in-force", "correct it, then run kuberelay reload",
			"the last reload was refused: %s", strings.Join(strings.Split(strings.TrimSpace(r.Error), "\n"), "; "))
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
		if filepath.IsAbs(s.Config.File) && !sameFile(d.options.File, s.Config.File) {
			do = "to apply it, run cp " + message.ShellWord(d.options.File) + " " + message.ShellWord(s.Config.File)
		}
		f.warn("in-force", do, "%s is not the configuration in effect (the process loaded %s)", d.options.File, s.Config.File)
		return
	}
	if waiting := s.Config.NeedRestart; len(waiting) > 0 {
		f.warn("in-force", "to apply them, "+d.howToRestart(),
			"%s is in effect, except for changes that wait for a restart: %s", d.options.File, strings.Join(waiting, ", "))
		return
	}
	f.ok("in-force", "%s is in effect", d.options.File)
}

func sameFile(a, b string) bool {
	first, _ := os.Stat(a)
	second, _ := os.Stat(b)
	return os.SameFile(first, second)
}
