package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/internal/recording"
)

// replayEvery is which share of the recordings is decoded: all would take longer than the
// measurement.
const replayEvery = 25

// checkRecordings returns an error unless every shell has a complete recording, or, without
// record, none has one.
func (s *shellSetup) checkRecordings(ctx context.Context) error {
	want := 0
	if s.recorded {
		want = shellsAtOnce
	}
	var sessions []recording.Session
	if err := await(ctx, func() (err error) { // a recording is closed after its client has left
		sessions, err = recording.List(s.directory, recording.Filter{})
		sessions = slices.DeleteFunc(sessions, func(s recording.Session) bool { return s.Ended.IsZero() })
		if err == nil && len(sessions) != want {
			err = fmt.Errorf("%d finished recordings, want %d", len(sessions), want)
		}
		return err
	}); err != nil || want == 0 {
		return err
	}
	for i, session := range sessions {
		printed := session.Streams["stdout"].Bytes
		if session.Failure != "" || session.ExitCode == nil || printed != int64(len(transcript())) || session.Bytes < printed {
			return fmt.Errorf("an incomplete recording: %+v", session)
		}
		if i%replayEvery == 0 {
			if err := s.replay(session.File()); err != nil {
				return fmt.Errorf("recording %s: %w", session.ID, err)
			}
		}
	}
	reports, _, err := recording.VerifyAll(ctx, []string{s.directory})
	if err == nil && (reports[0].Checked != want || len(reports[0].Problems) > 0) {
		err = fmt.Errorf("the recordings do not verify: %.1000s", fmt.Sprintf("%+v", reports[0]))
	}
	return err
}

// replay compares the output in a recording with the transcript.
func (s *shellSetup) replay(name string) error {
	file, err := os.Open(filepath.Join(s.directory, name))
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	var cast io.Reader = file
	if s.identity != nil {
		cast = recording.Decrypt(file, s.identity)
	}
	lines := json.NewDecoder(cast)
	var output []byte
	for err = lines.Decode(new(struct{})); err == nil; { // the header
		var event [3]any
		err = lines.Decode(&event)
		if text, _ := event[2].(string); event[1] == "o" {
			output = append(output, text...)
		}
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	if !slices.Equal(output, transcript()) {
		return fmt.Errorf("its %d bytes of output are not the %d that the client got", len(output), len(transcript()))
	}
	return nil
}
