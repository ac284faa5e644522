package recording

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	textmessage "github.com/kuberelay/kuberelay/internal/text/message"
)

// Session is what is known of a shell, apart from its content. Its JSON form is stored data.
// Clients choose most of its texts.
type Session struct {
	ID          string   `json:"id"`             // the request's Audit-Id
	Host        string   `json:"host,omitempty"` // that served the shell; v0.2.0 names none
	Client      string   `json:"client"`
	Person      string   `json:"person,omitempty"`
	As          string   `json:"as,omitempty"` // the impersonated user
	SourceIP    string   `json:"sourceIP,omitempty"`
	Cluster     string   `json:"cluster"`
	Namespace   string   `json:"namespace"`
	Pod         string   `json:"pod"`
	Container   string   `json:"container,omitempty"` // "": the client has named none
	Subresource string   `json:"subresource"`         // exec or attach
	Command     []string `json:"command,omitempty"`   // of an exec; of an attach, see [Recorder.Started]
	Image       string   `json:"image,omitempty"`     // of an attach, likewise
	TTY         bool     `json:"tty"`

	Recorded  bool `json:"recorded"`
	Input     bool `json:"input,omitempty"` // is recorded, too
	Encrypted bool `json:"encrypted,omitempty"`

	Started  time.Time `json:"started"`
	Ended    time.Time `json:"ended,omitzero"`     // zero: it runs
	ExitCode *int      `json:"exitCode,omitempty"` // nil: the cluster has sent none, as for an attach
	EndedBy  string    `json:"endedBy,omitempty"`  // a close reason, [EndedByExit] or [EndedByCrash]
	Error    string    `json:"error,omitempty"`    // that the cluster has sent instead of an exit code
	Failure  string    `json:"failure,omitempty"`  // why the recording is incomplete

	Bytes   int64             `json:"bytes,omitempty"` // of the file
	SHA256  string            `json:"sha256,omitempty"`
	Streams map[string]Stream `json:"streams,omitempty"` // stdin, stdout and stderr, if they had data
}

// What ends a shell besides the close reasons.
const (
	EndedByExit  = "exit"  // the cluster has sent an exit code or an error
	EndedByCrash = "crash" // a later process has found the recording open
)

// Stream is what has passed on one channel.
type Stream struct {
	Bytes  int64  `json:"bytes"`
	Binary bool   `json:"binary,omitempty"`
	SHA256 string `json:"sha256,omitempty"` // of a binary one
}

// The endings of the files' names.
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

// title says who was where.
func (s *Session) title() string {
	return fmt.Sprintf("%s in %s/%s of %s", strings.TrimSuffix(s.Client+"/"+s.Person, "/"), s.Namespace, s.Pod, s.Cluster)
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

// Bounds of a session's texts outside its own file, in bytes.
const (
	maxName    = 512
	maxCommand = 4 << 10
)

// shortened returns the session as the index and the status have it.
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

// shorten marks the cut as the audit log does.
func shorten(text string, limit int) string { return textmessage.CutWith(text, limit, "[cut]") }
