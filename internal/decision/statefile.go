package decision

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// maxFileBytes bounds what is written to the state file: a decision takes up to a kilobyte.
const maxFileBytes = 64 << 20

// Open reads the state file, if it exists; an empty path means that decisions
// are not saved. A file that cannot be read is an error: a restart must not let
// revoked clients back in.
func Open(path string, log *zap.Logger, p stall.Subject) (*Store, error) {
	s := &Store{
		path: path, limit: maxFileBytes, log: log, stale: make(chan struct{}, 1),
		pulse: p, beat: p.Beat(""), state: State{Version: 1},
		backups: backups{opened: time.Now(), decided: make(map[string]bool)},
	}
	s.host, _ = os.Hostname() // on error the name is "", which matches the files that this host writes
	if path == "" {
		return s, nil
	}
	s.file.seen = filestate.Look([]string{path})
	var err error
	if s.state, err = ReadState(path); err != nil {
		return nil, fmt.Errorf("stateFile %w", err)
	}
	if s.state.Host != s.host || time.Now().Before(s.state.Recorded.Add(-MaxSkew)) {
		s.state.forgetGrants()
	}
	if s.state.Host != s.host {
		s.state.forgetLocal()
	}
	s.file.state = s.state
	s.backups.initial = s.state.Recorded
	return s, nil
}

// ReadState returns what a state file holds; a missing one holds no decision. The error begins
// with the path.
func ReadState(path string) (State, error) {
	if err := fileperm.Kept(path); err != nil { // anyone who can remove it can lift all revocations
		return State{}, err
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return State{Version: 1}, nil
	case err != nil:
		return State{}, fmt.Errorf("%s: %w", path, errors.Unwrap(err))
	case !info.Mode().IsRegular():
		return State{}, fmt.Errorf("%s: not written by kuberelay: remove it, or set another path", path)
	}
	if err := fileperm.Opened(path, info); err != nil { // anyone who can write it can lift a revocation
		return State{}, err
	}
	raw, err := textfile.Read(path)
	if err != nil {
		return State{}, fmt.Errorf("%s: %w", path, fileperm.Denied(path, errors.Unwrap(err)))
	}
	var state State
	if err := json.Unmarshal(raw, &state); err != nil {
		return State{}, fmt.Errorf("%s: cannot read which clients are revoked: %w: restore the file, or remove it if no client is revoked", path, err)
	}
	if state.Version != 1 {
		return State{}, fmt.Errorf("%s: version %d is not supported: upgrade kuberelay, or remove the file if no client is revoked",
			path, state.Version)
	}
	return state, nil
}

// stateFile is the file as this process last read or wrote it.
type stateFile struct {
	seen     filestate.State
	state    State
	restored bool // a write has replaced another program's change, and Keep has not reported that yet
	marked   bool // the marks have been checked since that read or write
}

// Keep makes sure that the file holds the state; call it about once a second, and before the
// process ends. restored reports that the file had been deleted, replaced or edited. The error
// is why decisions would not survive a restart.
func (s *Store) Keep() (restored bool, err error) {
	if s.path == "" {
		return false, nil
	}
	defer s.leaveMarks()
	if err := s.Flush(); err != nil {
		return false, err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.changed() {
		// The next process may have started while this one lets its last requests finish.
		if found := s.foreignFile(); s.isOfOtherProcess(&found) {
			return false, errOtherProcess
		}
		state := s.Snapshot()
		if err := s.write(&state); err != nil {
			return false, err
		}
	}
	restored = s.file.restored
	s.file.restored = false
	return restored, fileperm.Creatable(s.path)
}

// changed reports whether another program has changed the file. writing is held.
func (s *Store) changed() bool {
	current := filestate.Look([]string{s.path})
	return !s.file.seen.Same(&current)
}

// writeTimeout is how long a write may take before it counts as stuck.
const writeTimeout = 20 * time.Second

// Run saves the state whenever it has changed, until ctx ends. Changes in quick succession are saved in one write.
func (s *Store) Run(ctx context.Context) {
	beat := s.pulse.Beat("keeping")
	defer beat.End()
	for {
		beat.Rest()
		select {
		case <-ctx.Done():
			return
		case <-s.stale:
		}
		beat.Within(writeTimeout)
		_ = s.Flush() // Keep tries again, and reports the error
	}
}

// Flush saves the state, if it may differ from the file. It does not block readers, or changes that are
// saved in the background.
func (s *Store) Flush() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	state, unsaved := s.toSave()
	if !unsaved {
		return nil
	}
	if err := s.write(&state); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unsaved = true
		return err
	}
	return nil
}

// AwaitSaved reports whether the state is in the file by the time that ctx ends. It is true without
// a state file. [Store.Run] does the writing, so a disk that hangs does not block the caller.
func (s *Store) AwaitSaved(ctx context.Context) bool {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for s.path != "" && !s.saved() {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	return true
}

func (s *Store) saved() bool {
	if !s.writing.TryLock() {
		return false
	}
	defer s.writing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.unsaved
}

// toSave returns the state, which counts as saved from now on.
func (s *Store) toSave() (state State, unsaved bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	unsaved = s.unsaved
	s.unsaved = false
	return s.state, unsaved
}

// write puts the state into a new file and renames it, so that at any time
// there is either the old file or the new one. writing is held.
func (s *Store) write(state *State) error {
	if s.path == "" {
		return nil
	}
	s.beat.Within(writeTimeout)
	defer s.beat.Rest()
	found := s.foreignFile()
	if s.backups.isNew(&found) {
		return errNewBackup
	}
	if s.undoesOtherProcess(&found, state) {
		return errOtherProcess
	}
	state.Recorded = time.Now().UTC()
	state.Host = s.host
	raw, err := json.MarshalIndent(state, "", "  ")
	switch {
	case err != nil:
		return err
	case len(raw) >= s.limit:
		return fmt.Errorf("too many decisions: their file would exceed %d bytes", s.limit)
	}
	restored := s.file.restored || s.changed()
	if err := fileperm.WriteSecret(s.path, append(raw, '\n')); err != nil {
		return cmp.Or(fileperm.Creatable(s.path), err) // prefer Creatable's error, which includes a remedy
	}
	seen := filestate.Look([]string{s.path})
	if !seen.Exists(s.path) {
		return errors.New("the file was deleted as soon as it was written")
	}
	s.file = stateFile{seen: seen, state: *state, restored: restored}
	s.logDropped(&found, state)
	return nil
}
