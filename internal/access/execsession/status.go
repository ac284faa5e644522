package execsession

import (
	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/recording"
)

// Status returns the fields Shells and Recording of a status.
func Status(recorder *recording.Recorder) (s admin.Status) {
	for _, r := range recorder.Running() {
		s.Shells = append(s.Shells, statusOf(r))
	}
	state := recorder.State()
	if state.Directory == "" {
		return s
	}
	s.Recording = &admin.RecordingStatus{
		Directory: state.Directory, Bytes: state.Bytes, MaxBytes: state.MaxBytes,
		FreeBytes: state.FreeBytes, Blocks: state.Blocks,
	}
	if state.Err != nil {
		s.Recording.Error = state.Err.Error()
		s.Recording.Cause = recording.Cause(state.Err)
	}
	return s
}

// Revoke calls revoke, and adds to its result the exec sessions that the revocation has ended.
func Revoke(recorder *recording.Recorder, revoke func() (admin.Revoked, error)) (done admin.Revoked, err error) {
	var ended admin.EndedShells
	for _, r := range recorder.RevokedBy(func() { done, err = revoke() }) {
		ended.Shells = append(ended.Shells, statusOf(r))
		done.Ended = &ended
	}
	return done, err
}

func statusOf(r recording.Session) admin.ShellStatus {
	return admin.ShellStatus{
		ID: r.ID, Client: r.Client, Person: r.Person, Cluster: r.Cluster,
		Namespace: r.Namespace, Pod: r.Pod, Container: r.Container,
		Since: r.Started, Recorded: r.Recorded && r.Failure == "",
	}
}
