package shells

import (
	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/recording"
)

// Status returns the fields Shells and Recording of a status.
func Status(recorder *recording.Recorder) (s admin.Status) {
	for _, r := range recorder.Running() {
		s.Shells = append(s.Shells, admin.ShellStatus{
			ID: r.ID, Client: r.Client, Person: r.Person, Cluster: r.Cluster, Namespace: r.Namespace, Pod: r.Pod, Container: r.Container,
			Since: r.Started, Recorded: r.Recorded && r.Failure == "",
		})
	}
	state := recorder.State()
	if state.Directory == "" {
		return s
	}
	s.Recording = &admin.RecordingStatus{Directory: state.Directory, Bytes: state.Bytes, MaxBytes: state.MaxBytes, FreeBytes: state.FreeBytes, Blocks: state.Blocks}
	if state.Err != nil {
		s.Recording.Error = state.Err.Error()
	}
	return s
}
