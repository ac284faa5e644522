package execsession

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/recording"
)

// verify returns one report for all directories.
func (s Shells) verify(ctx context.Context, auditLog io.Reader) (recording.Report, error) {
	var logs []io.Reader
	if auditLog != nil {
		logs = append(logs, auditLog)
	}
	if s.recorder != nil {
		return s.recorder.Verify(ctx, logs...)
	}
	reports, notes, err := recording.VerifyAll(ctx, s.directories, logs...)
	sum := recording.Report{Notes: notes}
	for i, report := range reports {
		if report.Head == "" && len(report.Problems) == 0 { // a mistyped path must not pass as intact
			return sum, fmt.Errorf("%s has neither recordings nor an index", s.directories[i])
		}
		prefix := ""
		if len(reports) == 1 {
			sum.Head = report.Head
		} else {
			prefix = s.directories[i] + ": "
			report.Notes = append(report.Notes, "the chain ends with "+report.Head)
		}
		if auditLog != nil {
			report.RequireAnchor()
		}
		sum.Checked += report.Checked
		sum.Running += report.Running
		sum.Anchored += report.Anchored
		for _, problem := range report.Problems {
			sum.Problems = append(sum.Problems, prefix+problem)
		}
		for _, note := range report.Notes {
			sum.Notes = append(sum.Notes, prefix+note)
		}
	}
	return sum, err
}

// open returns the part of a recording that has been written so far.
func (s Shells) open(id string) (admin.SessionAnswer, error) {
	found, _, err := s.find(admin.SessionRequest{ID: id, Limit: maxCandidates})
	if err != nil {
		return admin.SessionAnswer{}, err
	}
	session, err := one(sessionsOf(found), "recording", id)
	if len(found) == 0 {
		err = fmt.Errorf("%w: retention may have removed it, or another host has it", err)
	}
	if err != nil {
		return admin.SessionAnswer{}, err
	}
	if !session.Recorded {
		return admin.SessionAnswer{}, &admin.InvalidError{Err: fmt.Errorf("the session %s is not recorded: %s",
			session.ID, cmp.Or(session.Failure, "its grant does not have record: true"))}
	}
	file, size, err := found[0].Open()
	if err != nil {
		return admin.SessionAnswer{}, err
	}
	return admin.SessionAnswer{Body: file, Size: size, Fields: about(session)}, nil
}

// bundle returns all recordings that a request selects. The operator's command searches them, so
// that the process needs neither the text nor a key.
func (s Shells) bundle(r admin.SessionRequest) (admin.SessionAnswer, error) {
	found, _, err := s.find(r)
	if err != nil {
		return admin.SessionAnswer{}, err
	}
	found = slices.DeleteFunc(found, func(session recording.Stored) bool { return !session.Recorded })
	var unindexed []string
	for _, directory := range s.directories {
		paths, err := recording.Unindexed(directory, r.Since)
		if err != nil {
			return admin.SessionAnswer{}, s.explain(err)
		}
		unindexed = append(unindexed, paths...)
	}
	return admin.SessionAnswer{
		Body: recording.NewBundle(found, unindexed), Size: -1, Fields: []zap.Field{zap.Int("recordings", len(found))},
	}, nil
}

func sessionsOf(stored []recording.Stored) []recording.Session {
	sessions := make([]recording.Session, len(stored))
	for i := range stored {
		sessions[i] = stored[i].Session
	}
	return sessions
}
