// Package execsession handles operators' requests about running exec sessions and recordings. The control socket uses
// it, and so does kuberelay sessions for a copy of the directory.
package execsession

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
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/recording"
)

// Shells gives access to the exec sessions of a running process, or to those in recording directories.
type Shells struct {
	directories []string            // of the recordings; a process has at most one
	recorder    *recording.Recorder // nil without a process
}

// Of returns the exec sessions of a process, using the currently configured directory.
func Of(r *recording.Recorder) Shells {
	s := Shells{recorder: r}
	if directory := r.State().Directory; directory != "" {
		s.directories = []string{directory}
	}
	return s
}

// In returns the exec sessions in copies of hosts' recording directories. These sessions cannot be ended.
func In(directories ...string) Shells { return Shells{directories: directories} }

// List is the response to the action "list".
type List struct {
	Sessions []recording.Session `json:"sessions"` // the oldest first
	More     bool                `json:"more"`     // the limit has left earlier ones out
	// OnlyRunning means that the process has no directory, and so forgets a session when it ends.
	OnlyRunning bool `json:"onlyRunning,omitempty"`
}

var errNoDirectory = &admin.InvalidError{Err: errors.New("nothing is recorded: the configuration has no recording.directory")}

// Answer implements [admin.Operations].Sessions. It responds to "verify" with a [recording.Report], to "search"
// with a bundle (see [recording.NewBundle]), and to "end" with a [recording.Session].
func (s Shells) Answer(ctx context.Context, r admin.SessionRequest) (admin.SessionAnswer, error) {
	switch {
	case r.Action == "list":
		list, err := s.list(r)
		return document(list, err, zap.Int("listed", len(list.Sessions)))
	case r.Action == "end":
		session, err := s.end(r.ID, r.Reason)
		return document(session, err, about(session)...)
	case len(s.directories) == 0:
		return admin.SessionAnswer{}, errNoDirectory
	case r.Action == "search":
		return s.bundle(r)
	case r.Action == "verify":
		report, err := s.verify(ctx, r.AuditLog)
		return document(report, s.explain(err),
			zap.Int("checked", report.Checked), zap.Int("problems", len(report.Problems)),
			zap.String("head", report.Head))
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

// about returns the audit fields that identify a session which an operator has viewed or ended.
func about(s recording.Session) []zap.Field {
	return []zap.Field{
		zap.String("session", s.ID), zap.String("client", revocable.OfCaller(s.Client, s.Person).String()),
		zap.String("cluster", s.Cluster), zap.String("pod", s.Namespace+"/"+s.Pod),
	}
}

func (s Shells) list(r admin.SessionRequest) (List, error) {
	found, more, err := s.find(r)
	return List{Sessions: sessionsOf(found), More: more, OnlyRunning: len(s.directories) == 0}, err
}

// None reports whether a request selects no session.
func (s Shells) None(r admin.SessionRequest) bool {
	r.Limit = 1
	found, _, err := s.find(r)
	return err == nil && len(found) == 0
}

// find returns the sessions that a request selects, the oldest first. more means that the limit has left some out.
func (s Shells) find(r admin.SessionRequest) (all []recording.Stored, more bool, err error) {
	f := recording.Filter{
		ID: r.ID, Client: r.Client, Person: r.Person, Cluster: r.Cluster, Namespace: r.Namespace, Pod: r.Pod,
		Since: r.Since, Until: r.Until,
	}
	position := make(map[string]int) // in all, by ID
	for _, session := range s.running(f) {
		position[session.ID] = len(all)
		all = append(all, recording.Stored{Session: session, Directory: cmp.Or(s.directories...)})
	}
	if r.Limit > 0 && !r.Running {
		f.Limit = r.Limit + 1 // to know whether there are more
	}
	for _, directory := range s.directories {
		if r.Running && s.recorder != nil {
			break
		}
		recorded, err := s.recorded(directory, f)
		if err != nil {
			return nil, false, err
		}
		all = slices.Grow(all, len(recorded))
		for _, session := range recorded {
			if len(s.directories) > 1 {
				session.Host = cmp.Or(session.Host, directory)
			}
			switch i, known := position[session.ID]; {
			case !known:
				position[session.ID] = len(all)
				all = append(all, recording.Stored{Session: session, Directory: directory})
			case s.recorder == nil && all[i].Ended.IsZero(): // of two copies, use the one that has the session's end
				all[i] = recording.Stored{Session: session, Directory: directory}
			}
		}
	}
	all = slices.DeleteFunc(all, func(session recording.Stored) bool { return r.Running && !session.Ended.IsZero() })
	slices.SortStableFunc(all, func(a, b recording.Stored) int { return a.Started.Compare(b.Started) })
	if r.Limit > 0 && len(all) > r.Limit {
		return all[len(all)-r.Limit:], true, nil
	}
	return all, false, nil
}

// recorded returns the sessions in a directory's index.
func (s Shells) recorded(directory string, f recording.Filter) ([]recording.Session, error) {
	found, err := recording.List(directory, f)
	if err == nil && s.recorder == nil { // a mistyped path must not pass as empty
		if _, err := os.Stat(filepath.Join(directory, "index")); errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s has no index of recordings: want a copy of recording.directory, with its subdirectory index", directory)
		}
	}
	return found, s.explain(err)
}

// explain replaces the error about a directory that does not exist.
func (s Shells) explain(err error) error {
	missing, ok := errors.AsType[*fs.PathError](err)
	switch {
	case !ok || !slices.Contains(s.directories, missing.Path) || !errors.Is(err, fs.ErrNotExist):
		return err
	case s.recorder == nil:
		return fmt.Errorf("there is no directory %s", missing.Path)
	}
	return fmt.Errorf("the directory for recordings, %s, is gone: put it back; kuberelay sessions list --running works without it",
		missing.Path)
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

// maxCandidates is how many sessions the error for an ambiguous ID prefix lists.
const maxCandidates = 5

// one returns the only session whose ID begins with id.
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
	return recording.Session{}, &admin.InvalidError{Err: fmt.Errorf("several IDs begin with %q, such as %s: type more of it",
		id, strings.Join(ids, ", "))}
}

func (s Shells) end(id, reason string) (recording.Session, error) {
	const kind = "running session"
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
