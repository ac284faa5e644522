package recording

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	textmessage "github.com/kuberelay/kuberelay/internal/text/message"
)

// Session is the metadata of an exec session. Its JSON form is stored on disk. Most of its strings are controlled
// by the client.
type Session struct {
	ID          string   `json:"id"`             // the request's Audit-Id
	Host        string   `json:"host,omitempty"` // the host that served the session; optional in an index
	Client      string   `json:"client"`
	Person      string   `json:"person,omitempty"`
	As          string   `json:"as,omitempty"` // the impersonated user
	SourceIP    string   `json:"sourceIP,omitempty"`
	Cluster     string   `json:"cluster"`
	Namespace   string   `json:"namespace"`
	Pod         string   `json:"pod"`
	Container   string   `json:"container,omitempty"` // empty if the client has named none
	Subresource string   `json:"subresource"`         // exec or attach
	Command     []string `json:"command,omitempty"`   // an exec's command; for an attach, see [Recorder.Started]
	Image       string   `json:"image,omitempty"`     // only for an attach: see [Recorder.Started]
	TTY         bool     `json:"tty"`

	Recorded  bool `json:"recorded"`
	Input     bool `json:"input,omitempty"` // input is recorded too
	Encrypted bool `json:"encrypted,omitempty"`

	Started  time.Time `json:"started"`
	Ended    time.Time `json:"ended,omitzero"`     // zero while the session runs
	ExitCode *int      `json:"exitCode,omitempty"` // nil if the cluster has sent none, as for an attach
	EndedBy  string    `json:"endedBy,omitempty"`  // a close reason, [EndedByExit] or [EndedByCrash]
	Error    string    `json:"error,omitempty"`    // sent by the cluster instead of an exit code
	Failure  string    `json:"failure,omitempty"`  // why the recording is incomplete

	Bytes   int64             `json:"bytes,omitempty"` // the file's size
	SHA256  string            `json:"sha256,omitempty"`
	Streams map[string]Stream `json:"streams,omitempty"` // stdin, stdout and stderr, if they had data
}

// Causes of a session's end, in addition to the close reasons.
const (
	EndedByExit  = "exit"  // the cluster has sent an exit code or an error
	EndedByCrash = "crash" // a later process has found the recording open
)

// Stream summarises the data of one channel.
type Stream struct {
	Bytes  int64  `json:"bytes"`
	Binary bool   `json:"binary,omitempty"`
	SHA256 string `json:"sha256,omitempty"` // only for a binary stream
}

// The file name extensions of recordings.
const (
	plainSuffix     = ".cast"
	encryptedSuffix = ".cast.enc"
)

// File is the name of the session's file within its directory.
func (s Session) File() string {
	if s.Encrypted {
		return s.ID + encryptedSuffix
	}
	return s.ID + plainSuffix
}

// title names the session's client and pod.
func (s *Session) title() string {
	return fmt.Sprintf("%s in %s/%s of %s", revocable.OfCaller(s.Client, s.Person), s.Namespace, s.Pod, s.Cluster)
}

// ReadQuery takes command, container and terminal from the query of an exec or attach, as the API
// server does.
//
// Source: k8s.io/apimachinery, pkg/runtime/conversion.go.
func (s *Session) ReadQuery(query url.Values) {
	s.Container = query.Get("container")
	tty := query.Get("tty")
	s.TTY = query.Has("tty") && tty != "0" && !strings.EqualFold(tty, "false")
	if s.Subresource == "exec" {
		s.Command = query["command"]
	}
}

// Limits in bytes for a session's strings in the index and the status. The recording itself has them in
// full.
const (
	maxName    = 512
	maxCommand = 4 << 10
)

// shortened returns the session with its strings truncated for the index and the status.
func (s Session) shortened() Session {
	for _, name := range []*string{&s.Person, &s.As, &s.Namespace, &s.Pod, &s.Container, &s.Image} {
		*name = shorten(*name, maxName)
	}
	left := maxCommand
	for i, word := range s.Command {
		if len(word) > left {
			s.Command = append(s.Command[:i:i], shorten(word, left))
			break
		}
		left -= len(word) + 1
	}
	return s
}

// shorten truncates text, and marks the cut as the audit log does.
func shorten(text string, limit int) string { return textmessage.CutWith(text, limit, "[cut]") }
