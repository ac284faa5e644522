package diagnosis

import (
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// filesOfRequests are the values of [admin.FileStatus.What] whose failure can fail requests. A running process keeps
// the last content of the others.
var filesOfRequests = []string{"socket", "audit log", "credential", "recording directory"}

// process adds the problems of the process itself, and of its configuration.
func (r *report) process(s admin.Status) {
	for _, stall := range s.Stalled {
		r.add(Error, "stuck", "unless a watchdog does so, "+Restart,
			"a part of the process is stuck, so its status may be out of date: %s has not moved for %s",
			stall.Name(), r.distance(stall.Since))
	}
	if s.Draining {
		r.add(Notice, "stopping", "wait until it has exited", "the process is stopping, and finishes the requests in flight")
	}
	if s.AdminError != "" {
		r.add(Warning, "admin", Restart, "the admin server has failed: %s", s.AdminError)
	}
	for _, f := range s.Files {
		r.fail(Error, "files", "remove the cause: kuberelay tries again every second; do not restart it before",
			"the %s %s cannot be used: %s", f.What, f.Path, f.Error)
		if !slices.Contains(filesOfRequests, f.What) {
			r.setStillServes()
		}
	}
	if s.Config == nil {
		return
	}
	if reload := s.Config.LastReload; reload != nil && !reload.OK {
		remedy := "correct it, then run kuberelay reload"
		if reload.OnlyByRestart() {
			remedy = "to apply it, " + Restart
		}
		r.fail(Error, "in-force", remedy,
			"the last reload was refused %s ago, so the previous configuration stays in effect", r.distance(reload.At))
		r.setStillServes()
		for line := range strings.Lines(reload.Error) {
			r.found[len(r.found)-1].Cause += "\n" + message.OneLine(line)
		}
	}
	for _, setting := range s.Config.Unsafe {
		r.fail(Error, "configuration", "correct it, then run kuberelay check and kuberelay reload", "a setting is unsafe: %s", setting)
	}
	for _, kept := range s.Config.KeptContexts {
		r.add(Warning, "configuration", keptcontext.Remedy, "%s", keptcontext.Difference(kept))
	}
	if fields := s.Config.NeedRestart; len(fields) > 0 {
		r.add(Warning, "in-force", "to apply them, "+Restart,
			"the configuration has changes that wait for a restart: %s", strings.Join(fields, ", "))
	}
}

// records adds the problems with what the process writes or sends.
func (r *report) records(s admin.Status) {
	if a := s.Audit; a != nil && a.Error != "" {
		effect := "are lost"
		if a.Blocks && a.BlocksReads {
			effect = "all requests are refused"
		} else if a.Blocks {
			effect = "requests that change something are refused"
		}
		r.fail(errorIf(a.Blocks), "recording", "free some space, or make the file system writable: it resumes by itself",
			"audit events cannot be written, and %s: %s", effect, a.Error)
	}
	if rec := s.Recording; rec != nil && rec.Error != "" {
		effect := "run unrecorded"
		if rec.Blocks {
			effect = "are refused"
		}
		r.fail(errorIf(rec.Blocks), "shells", recordingRemedy(rec)+": it resumes by itself",
			"exec sessions cannot be recorded, and %s: %s", effect, rec.Error)
	}
	if d := s.Decisions; d.NearLimit() {
		r.add(Warning, "decisions", "lift the revocations of removed clients and expired certificates: see docs/known-limits.md#gossip",
			"%d of at most %d decisions are in effect; further ones do not reach other hosts", d.Active, d.Limit)
	}
	if s.StateLost != "" {
		r.add(Warning, "state", "see docs/recovery.md#back-up-and-restore", "revocations may be lost: %s", s.StateLost)
	}
	if s.WebhookError != "" {
		r.add(Warning, "webhook", "repair the receiver, or correct its address; kuberelay requests has what approvers have missed",
			"the webhook does not accept notices: %s", s.WebhookError)
	}
}

func recordingRemedy(s *admin.RecordingStatus) string {
	switch s.Cause {
	case recording.CauseMissing:
		return "put the directory back, or mount its disk"
	case recording.CauseQuota:
		return "raise recording.maxTotalBytes, or lower recording.minAge, which protects young recordings, and reload"
	case recording.CauseLocked:
		return "stop the other process, or give each its own recording.directory"
	case recording.CauseSpace:
		return "free some space on its disk, or lower recording.maxTotalBytes or maxAge, and reload"
	}
	return "let kuberelay's user write the directory, and check its disk"
}
