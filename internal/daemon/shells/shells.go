// Package shells answers operators' requests about running shells and recordings. The control socket
// uses it, and so does kuberelay sessions for a copy of the directory.
package shells

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/recording"
)

// Shells are the shells of a process, or those in a directory.
type Shells struct {
	directory string              // of the recordings; "": there are none
	recorder  *recording.Recorder // nil without a process
}

// Of returns the shells of a process, with the directory that is configured now.
func Of(r *recording.Recorder) Shells { return Shells{r.State().Directory, r} }

// In returns the shells in a directory. None of them can be ended.
func In(directory string) Shells { return Shells{directory: directory} }

// List is the answer to the action list.
type List struct {
	Sessions []recording.Session `json:"sessions"` // the oldest first
	More     bool                `json:"more"`     // the limit has left earlier ones out
	// OnlyRunning means that the process has no directory, and so forgets a shell at its end.
	OnlyRunning bool `json:"onlyRunning,omitempty"`
}

var errNoDirectory = &admin.InvalidError{Err: errors.New("nothing is recorded: the configuration has no recording.directory")}

// Answer is [admin.Operations].Sessions. The answer to verify is a [recording.Report], and that to end
// a [recording.Session].
func (s Shells) Answer(ctx context.Context, r admin.SessionRequest) (admin.SessionAnswer, error) {
	switch {
	case r.Action == "list":
		list, err := s.list(r)
		return document(list, err, zap.Int("listed", len(list.Sessions)))
	case r.Action == "end":
		session, err := s.end(r.ID, r.Reason)
		return document(session, err, about(session)...)
	case s.directory == "":
		return admin.SessionAnswer{}, errNoDirectory
	case r.Action == "verify":
		report, err := s.verify(ctx, r.AuditLog)
		return document(report, s.explain(err), zap.Int("checked", report.Checked), zap.Int("problems", len(report.Problems)), zap.String("head", report.Head))
	}
	return s.open(r.ID)
}

func document(v any, err error, fields ...zap.Field) (admin.SessionAnswer, error) {
	if err != nil {
		return admin.SessionAnswer{}, err
	}
	body, err := json.Marshal(v)
	return admin.SessionAnswer{Body: io.NopCloser(bytes.NewReader(body)), Size: int64(len(body)), Fields: fields}, err
}

// about says in an audit event whose shell an operator has looked at or ended.
func about(s recording.Session) []zap.Field {
	return []zap.Field{
		zap.String("session", s.ID), zap.String("client", strings.TrimSuffix(s.Client+"/"+s.Person, "/")),
		zap.String("cluster", s.Cluster), zap.String("pod", s.Namespace+"/"+s.Pod),
	}
}

func (s Shells) list(r admin.SessionRequest) (List, error) {
	f := recording.Filter{
		ID: r.ID, Client: r.Client, Person: r.Person, Cluster: r.Cluster, Namespace: r.Namespace, Pod: r.Pod,
		Since: r.Since, Until: r.Until,
	}
	all, running := []recording.Session{}, make(map[string]bool)
	for _, session := range s.running(f) {
		all, running[session.ID] = append(all, session), true
	}
	if s.directory != "" && (!r.Running || s.recorder == nil) {
		if r.Limit > 0 && !r.Running {
			f.Limit = r.Limit + 1 // to know whether there are more
		}
		recorded, err := s.recorded(f)
		if err != nil {
			return List{}, err
		}
		for _, session := range recorded {
			if !running[session.ID] && (!r.Running || session.Ended.IsZero()) {
				all = append(all, session)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b recording.Session) int { return a.Started.Compare(b.Started) })
	list := List{Sessions: all, OnlyRunning: s.directory == ""}
	if r.Limit > 0 && len(all) > r.Limit {
		list.Sessions, list.More = all[len(all)-r.Limit:], true
	}
	return list, nil
}

// recorded returns the shells in the index.
func (s Shells) recorded(f recording.Filter) ([]recording.Session, error) {
	found, err := recording.List(s.directory, f)
	if err == nil && s.recorder == nil { // a mistyped path must not pass as empty
		if _, err := os.Stat(filepath.Join(s.directory, "index")); errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s has no index of recordings: want a copy of recording.directory, with its subdirectory index", s.directory)
		}
	}
	return found, s.explain(err)
}

// explain replaces the error about a directory that does not exist.
func (s Shells) explain(err error) error {
	switch missing, ok := errors.AsType[*fs.PathError](err); {
	case !ok || missing.Path != s.directory || !errors.Is(err, fs.ErrNotExist):
		return err
	case s.recorder == nil:
		return fmt.Errorf("there is no directory %s", s.directory)
	}
	return fmt.Errorf("the directory for recordings, %s, is gone: put it back; kuberelay sessions list --running works without it", s.directory)
}

func (s Shells) running(f recording.Filter) (found []recording.Session) {
	if s.recorder == nil {
		return nil
	}
	for _, session := range s.recorder.Running() {
		if f.Matches(&session) {
			found = append(found, session)
		}
	}
	return found
}

// maxCandidates is how many shells an error names whose IDs begin alike.
const maxCandidates = 5

// one returns the only shell whose ID begins with id.
func one(found []recording.Session, kind, id string) (recording.Session, error) {
	switch len(found) {
	case 0:
		return recording.Session{}, &admin.NotFoundError{Kind: kind, Name: id}
	case 1:
		return found[0], nil
	}
	var ids []string
	for _, session := range found[:min(len(found), maxCandidates)] {
		ids = append(ids, session.ID)
	}
	return recording.Session{}, &admin.InvalidError{Err: fmt.Errorf("several IDs begin with %q, such as %s: type more of it", id, strings.Join(ids, ", "))}
}

func (s Shells) end(id, reason string) (recording.Session, error) {
	const kind = "running shell"
	running := s.running(recording.Filter{ID: id})
	session, err := one(running, kind, id)
	if len(running) == 0 {
		list, _ := s.list(admin.SessionRequest{ID: id, Limit: 2}) // only for the error's text
		if len(list.Sessions) == 1 && !list.Sessions[0].Ended.IsZero() {
			return session, fmt.Errorf("%w: it has ended, at %s", err, list.Sessions[0].Ended.Format(time.RFC3339))
		}
		return session, fmt.Errorf("%w: it may have ended, or run on another host", err)
	}
	if err != nil {
		return session, err
	}
	if _, ended := s.recorder.End(session.ID, reason); !ended {
		return session, &admin.NotFoundError{Kind: kind, Name: id}
	}
	return session, nil
}

func (s Shells) verify(ctx context.Context, auditLog io.Reader) (recording.Report, error) {
	var logs []io.Reader
	if auditLog != nil {
		logs = append(logs, auditLog)
	}
	if s.recorder != nil {
		return s.recorder.Verify(ctx, logs...)
	}
	report, err := recording.Verify(ctx, s.directory, logs...)
	if err == nil && report.Head == "" && len(report.Problems) == 0 { // a mistyped path must not pass as intact
		err = fmt.Errorf("%s has neither recordings nor an index", s.directory)
	}
	return report, err
}

// open returns a recording as far as it is written now.
func (s Shells) open(id string) (admin.SessionAnswer, error) {
	list, err := s.list(admin.SessionRequest{ID: id, Limit: maxCandidates})
	if err != nil {
		return admin.SessionAnswer{}, err
	}
	session, err := one(list.Sessions, "recording", id)
	if len(list.Sessions) == 0 {
		err = fmt.Errorf("%w: retention may have removed it, or another host has it", err)
	}
	if err != nil {
		return admin.SessionAnswer{}, err
	}
	if !session.Recorded {
		return admin.SessionAnswer{}, &admin.InvalidError{Err: fmt.Errorf("the shell %s is not recorded: %s", session.ID, cmp.Or(session.Failure, "its grant does not have record: true"))}
	}
	// Whoever has put a link or a pipe into the directory must not get another file handed out.
	name := session.File()
	info, err := os.Lstat(filepath.Join(s.directory, name))
	switch {
	case err == nil && !info.Mode().IsRegular():
		return admin.SessionAnswer{}, fmt.Errorf("%q is not a regular file of %s: run kuberelay sessions verify", name, s.directory)
	case errors.Is(err, fs.ErrNotExist):
		return admin.SessionAnswer{}, fmt.Errorf("the file %q is missing from %s: run kuberelay sessions verify", name, s.directory)
	case err != nil:
		return admin.SessionAnswer{}, err
	}
	file, err := os.OpenInRoot(s.directory, name)
	if err != nil {
		return admin.SessionAnswer{}, err
	}
	return admin.SessionAnswer{Body: file, Size: info.Size(), Fields: about(session)}, nil
}
