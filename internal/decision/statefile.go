package decision

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/pulse"
	"github.com/kuberelay/kuberelay/internal/trusted"
)

// maxFileBytes bounds the state file: a decision takes up to a kilobyte.
const maxFileBytes = 64 << 20

// Open reads the state file, if it exists; an empty path means that decisions
// are not saved. A file that cannot be read is an error: a restart must not let
// revoked clients back in.
func Open(path string, log *zap.Logger, p pulse.Subject) (*Store, error) {
	s := &Store{path: path, limit: maxFileBytes, log: log, stale: make(chan struct{}, 1), pulse: p, beat: p.Beat(""), state: State{Version: 1}}
	s.host, _ = os.Hostname() // a host without a name trusts its files, as they have none
	if path == "" {
		return s, nil
	}
	if err := trusted.Kept(path); err != nil { // anyone who can remove it can lift all revocations
		return nil, fmt.Errorf("stateFile %w", err)
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return s, nil
	case err != nil:
		return nil, fmt.Errorf("stateFile: %w", err)
	case info.Size() > maxFileBytes || !info.Mode().IsRegular():
		return nil, fmt.Errorf("stateFile %s: not written by kuberelay: remove it, or set another path", path)
	}
	if err := trusted.Opened(path, info); err != nil { // anyone who can write it can lift a revocation
		return nil, fmt.Errorf("stateFile %w", err)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("stateFile: %w", err)
	}
	s.state = State{}
	if err := json.Unmarshal(raw, &s.state); err != nil {
		return nil, fmt.Errorf("stateFile %s: cannot read which clients are revoked: %w: restore the file, or remove it if no client is revoked", path, err)
	}
	if s.state.Version != 1 {
		return nil, fmt.Errorf("stateFile %s: version %d is not supported: upgrade kuberelay, or remove the file if no client is revoked", path, s.state.Version)
	}
	if s.state.Host != s.host || time.Now().Before(s.state.Recorded.Add(-maxSkew)) {
		s.state.forgetGrants()
	}
	return s, nil
}

const (
	// retryAfter is the time between two attempts to write the file.
	retryAfter = 5 * time.Second
	// slowWrite is how long a write may take before it counts as stuck.
	slowWrite = 20 * time.Second
)

// Run saves the state whenever it differs from the file, until ctx ends.
// Changes that come together are one write.
func (s *Store) Run(ctx context.Context) {
	retry := time.NewTimer(retryAfter)
	defer retry.Stop()
	beat := s.pulse.Beat("keeping")
	defer beat.End()
	for failed := false; ; {
		beat.Rest()
		select {
		case <-ctx.Done():
			return
		case <-s.stale:
		case <-retry.C:
		}
		beat.Within(slowWrite)
		err := s.Flush()
		if err != nil && !failed {
			s.log.Warn("cannot write the state file; retrying", zap.Error(err))
		}
		if failed = err != nil; failed {
			retry.Reset(retryAfter)
		}
	}
}

// Flush saves the state, if it may differ from the file. Meanwhile, the state can be read and
// be changed by what is saved later.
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
		return fmt.Errorf("stateFile: %w", err)
	}
	return nil
}

// toSave returns the state, which counts as saved from now on.
func (s *Store) toSave() (state State, unsaved bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	unsaved, s.unsaved = s.unsaved, false
	return s.state, unsaved
}

// write puts the state into a new file and renames it, so that at any time
// there is either the old file or the new one. writing is held.
func (s *Store) write(state *State) error {
	if s.path == "" {
		return nil
	}
	s.beat.Within(slowWrite)
	defer s.beat.Rest()
	state.Recorded, state.Host = time.Now().UTC(), s.host
	raw, err := json.MarshalIndent(state, "", "  ")
	switch {
	case err != nil:
		return err
	case len(raw) >= s.limit:
		return fmt.Errorf("too many decisions: their file would exceed %d bytes, and could not be read again", s.limit)
	}
	return trusted.WriteSecret(s.path, append(raw, '\n'))
}
