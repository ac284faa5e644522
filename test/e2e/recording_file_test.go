package e2e

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// asciicast is a recording, read as the manual describes it and without kuberelay's code.
type asciicast struct {
	path   string
	header struct {
		Version   int
		Kuberelay struct {
			Client, Cluster, Namespace, Pod, Container, Subresource string
			Command                                                 []string
			TTY                                                     bool
		}
	}
	events []castEvent
	torn   bool // the last line is incomplete
}

type castEvent struct{ code, data string }

func readAsciicast(t *testing.T, path string) *asciicast {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	c := &asciicast{path: path}
	header, text, _ := bytes.Cut(text, []byte("\n"))
	if err := json.Unmarshal(header, &c.header); err != nil || c.header.Version != 2 {
		t.Fatalf("%s does not begin with a header of asciicast v2: %v: %s", path, err, header)
	}
	var before float64
	for line := range bytes.Lines(text) {
		if c.torn = !bytes.HasSuffix(line, []byte("\n")); c.torn {
			break
		}
		var at float64
		var e castEvent
		if err := json.Unmarshal(line, &[]any{&at, &e.code, &e.data}); err != nil || at < before {
			t.Fatalf("%s has no event, or one from before %v s: %v: %.200s", path, before, err, line)
		}
		before, c.events = at, append(c.events, e)
	}
	return c
}

// all returns the data of the events that have the code.
func (c *asciicast) all(code string) (data []string) {
	for _, e := range c.events {
		if e.code == code {
			data = append(data, e.data)
		}
	}
	return data
}

func (c *asciicast) output() string  { return strings.Join(c.all("o"), "") }
func (c *asciicast) input() string   { return strings.Join(c.all("i"), "") }
func (c *asciicast) markers() string { return strings.Join(c.all("m"), "\n") }

// binary returns what is kept of a binary stream.
func (c *asciicast) binary(t *testing.T, stream string) (kept []byte) {
	t.Helper()
	for _, data := range c.all("b") {
		if text, ok := strings.CutPrefix(data, stream+":"); ok {
			var err error
			kept, err = base64.StdEncoding.AppendDecode(kept, []byte(text))
			check(t, err)
		}
	}
	return kept
}

// playsAs fails the test unless asciinema plays the file as that output.
func (c *asciicast) playsAs(t *testing.T, want string) {
	t.Helper()
	t.Run("asciinema", func(t *testing.T) {
		needProgram(t, "asciinema")
		cmd := exec.CommandContext(t.Context(), "asciinema", "play", "--speed=1000", c.path)
		cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "ASCIINEMA_CONFIG_HOME="+t.TempDir())
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // or it reads the keys of whoever runs the test
		if diff := cmp.Diff(result{stdout: want}, runToEnd(t, cmd), cmp.AllowUnexported(result{})); diff != "" {
			t.Errorf("asciinema play (-want +got):\n%.2000s", diff)
		}
	})
}

// file waits for the end of the shell whose URL contains the text, and returns the path of
// its recording, which must have the hash that the audit event gives.
func (v *visit) file(text string) string {
	v.t.Helper()
	e := v.ended(text)
	name := e.Annotations["kuberelay/recording"]
	if !strings.HasPrefix(name, e.AuditID+".cast") {
		v.t.Fatalf("the audit event %s names no recording of its own: %v", e.AuditID, e.Annotations)
	}
	path := filepath.Join(v.bastion.directory, name)
	content, err := os.ReadFile(path)
	check(v.t, err)
	if got, want := e.Annotations["kuberelay/recording-sha256"], digest(content); got != want {
		v.t.Errorf("the audit event has the hash %q, the file %s", got, want)
	}
	return path
}

// recording reads that file, which must be whole and say whose shell it was.
func (v *visit) recording(text string) *asciicast {
	v.t.Helper()
	c := readAsciicast(v.t, v.file(text))
	if h := c.header.Kuberelay; c.torn || h.Client != v.person.name || h.Cluster != "lab" || h.Namespace != "default" || h.Pod != v.pod {
		v.t.Errorf("the recording of %s in %s has the header %+v; torn: %v", v.person.name, v.pod, h, c.torn)
	}
	return c
}

// listed is an entry of `kuberelay sessions list`.
type listed struct {
	ID, EndedBy, Failure string
	ExitCode             *int
	Streams              map[string]listedStream
}

type listedStream struct {
	Bytes  int64
	Binary bool
	SHA256 string
}

func digest(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

// listed returns the last shell in the pod.
func (v *visit) listed() listed {
	v.t.Helper()
	var all struct{ Sessions []listed }
	out := v.bastion.sessions(v.t, "list", "--pod="+v.pod, "--output=json")
	if err := json.Unmarshal([]byte(out.stdout), &all); err != nil || len(all.Sessions) == 0 {
		v.t.Fatalf("sessions list: %v: %+v", err, out)
	}
	return all.Sessions[len(all.Sessions)-1]
}

// sessions runs a subcommand of `kuberelay sessions`.
func (b *bastion) sessions(t *testing.T, args ...string) result {
	t.Helper()
	command := slices.Concat(b.beside, []string{kuberelay, "sessions"}, args, []string{"--config=" + b.config()})
	return runToEnd(t, exec.CommandContext(t.Context(), command[0], command[1:]...))
}

// verifies fails the test if `kuberelay sessions verify` finds a problem.
func (b *bastion) verifies(t *testing.T) {
	t.Helper()
	if out := b.sessions(t, "verify", "--audit-log="+b.auditFile()); out.code != 0 {
		t.Errorf("sessions verify: %+v", out)
	}
}
