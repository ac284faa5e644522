package e2e

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/net/websocket"
)

// keptOfBinary is how much of a binary stream a recording has.
const keptOfBinary = 64 << 10

// unicodeText returns about that many bytes, in which characters of every length lie
// across the ends of frames, and which JSON has to escape.
func unicodeText(size int) []byte {
	var text []byte
	for i := 0; len(text) < size; i++ {
		text = fmt.Appendf(text, "%d größer 世界 🙂 \"quoted\" \\ \x1b[1m<bold>\x1b[0m\ttab\n", i)
	}
	return text
}

func randomBytes(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b) // never fails
	return b
}

// echoCommand returns that many bytes of its input, writes "problem" to standard error, and fails.
func echoCommand(size int) []string {
	return []string{"sh", "-c", fmt.Sprintf("head -c %d; echo problem >&2; exit 7", size)}
}

// checkEcho checks what a client got from echoCommand, and the recording.
func (v *visit) checkEcho(sent []byte, got result) *asciicast {
	t := v.t
	t.Helper()
	if got.code != 7 || got.stdout != string(sent) || !strings.HasPrefix(got.stderr, "problem\n") {
		t.Errorf("exit code %d, %d bytes and %q, want 7, the %d that were sent and a problem", got.code, len(got.stdout), got.stderr, len(sent))
	}
	c := v.recording("")
	if h := c.header.Kuberelay; h.Subresource != "exec" || h.TTY || !slices.Equal(h.Command, echoCommand(len(sent))) {
		t.Errorf("the header has %+v", h)
	}
	// Standard error may overtake standard output.
	if before, after, found := strings.Cut(c.output(), "problem\n"); !found || before+after != string(sent) {
		t.Errorf("the recorded output differs (problem found: %v):\n%.2000s", found, cmp.Diff(string(sent), before+after))
	}
	if c.input() != string(sent) {
		t.Errorf("the recorded input differs:\n%.2000s", cmp.Diff(string(sent), c.input()))
	}
	return c
}

func (v *visit) checkExitCode(c *asciicast, want string) {
	v.t.Helper()
	if code := v.ended("").Annotations["kuberelay/exit-code"]; code != want || !slices.Contains(c.all("m"), "exit status "+want) {
		v.t.Errorf("the exit code is %q in the audit event, and the markers are %q, want %s", code, c.markers(), want)
	}
}

// TestRecordingOfKubectl runs commands without a terminal.
func TestRecordingOfKubectl(t *testing.T) {
	b := startBastion(t, "input: true")
	eachKubectl(t, func(t *testing.T, program kubectlProgram) {
		t.Run("exec", func(t *testing.T) {
			sent := unicodeText(300_000)
			v, got := compareVisits(t, b, program, func(v *visit) result {
				return v.run(bytes.NewReader(sent), append([]string{"exec", "-i", v.pod, "--"}, echoCommand(len(sent))...)...)
			})
			c := v.checkEcho(sent, got)
			v.checkExitCode(c, "7")
			c.playsAs(t, c.output())
		})
		t.Run("cp", func(t *testing.T) { checkCopies(t, b, program) })
		size := sized(2_000_000, 100_000_000)
		t.Run("much text", func(t *testing.T) { checkMuchOutput(t, b, program, unicodeText(size), false) })
		t.Run("much binary output", func(t *testing.T) {
			// Without the control characters, either end could be a short line of text by chance.
			checkMuchOutput(t, b, program, slices.Concat([]byte{0, 1}, randomBytes(size), []byte{1}), true)
		})
	})
	peak := b.peakMemory()
	t.Logf("kuberelay's peak memory: %d MiB", peak>>20)
	if peak > 90<<20 {
		t.Errorf("kuberelay took %d MiB, as if it kept a stream in memory", peak>>20)
	}
	b.verifies(t)
}

func checkCopies(t *testing.T, b *bastion, program kubectlProgram) {
	t.Helper()
	content := randomBytes(1 << 20)
	v, _ := compareVisits(t, b, program, func(v *visit) (results []result) {
		sent, inPod, back := filepath.Join(v.dir, "sent"), filepath.Join(v.dir, "there"), filepath.Join(v.dir, "back")
		check(t, os.WriteFile(sent, content, 0o600))
		results = append(results, v.run(nil, "cp", sent, v.pod+":"+inPod), v.run(nil, "cp", v.pod+":"+inPod, back))
		for _, path := range []string{inPod, back} {
			if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, content) {
				t.Errorf("%s has %d bytes, %v, want the %d that were sent; kubectl: %+v", path, len(got), err, len(content), results)
			}
		}
		return results
	})
	for stream, flag := range map[string]string{"stdin": "command=-xmf", "stdout": "command=cf"} {
		c := v.recording(flag)
		kept := c.binary(t, stream)
		archive := tar.NewReader(bytes.NewReader(kept))
		header, err := archive.Next()
		check(t, err)
		start, _ := io.ReadAll(archive) // the archive is cut off
		if len(kept) != keptOfBinary || filepath.Base(header.Name) != "there" || len(start) == 0 || !bytes.HasPrefix(content, start) {
			t.Errorf("%d bytes of %s are kept, with %d of the file %s, want %d with the start of the file", len(kept), stream, len(start), header.Name, keptOfBinary)
		}
		c.playsAs(t, c.output())
	}
}

func checkMuchOutput(t *testing.T, b *bastion, program kubectlProgram, content []byte, binary bool) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "content")
	check(t, os.WriteFile(path, content, 0o600))
	want := listedStream{int64(len(content)), binary, digest(content)}
	v, got := compareVisits(t, b, program, func(v *visit) result {
		out := v.run(nil, "exec", v.pod, "--", "cat", path)
		out.stdout = digest([]byte(out.stdout))
		return out
	})
	if got != (result{stdout: want.SHA256}) {
		t.Errorf("the client got %+v, want the hash %s", got, want.SHA256)
	}
	c := v.recording("")
	if binary && (c.output() != "" || !bytes.Equal(c.binary(t, "stdout"), content[:keptOfBinary])) {
		t.Errorf("the recording has %d bytes of text and %d others, want only the first %d", len(c.output()), len(c.binary(t, "stdout")), keptOfBinary)
	}
	if !binary && c.output() != string(content) {
		t.Errorf("the recording has %d bytes that are not the %d of the output", len(c.output()), len(content))
	}
	if !binary {
		want.SHA256 = "" // the recording has all of it
	}
	if got := v.listed().Streams["stdout"]; got != want {
		t.Errorf("the output is listed as %+v, want %+v", got, want)
	}
}

// TestRecordingOfOtherClients uses the sub-protocols of WebSocket that kubectl does not.
func TestRecordingOfOtherClients(t *testing.T) {
	b := startBastion(t, "input: true")
	program := kubectlProgram{upgrade: "websocket"}
	t.Run("Python", func(t *testing.T) {
		python := pythonWithKubernetes(t)
		script, err := filepath.Abs("testdata/shell.py")
		check(t, err)
		sent := unicodeText(1000) // this client decodes each message on its own
		v, got := compareVisits(t, b, program, func(v *visit) result {
			args := append([]string{"-W", "ignore", script, b.team, cluster.CAFile(), v.pod}, echoCommand(len(sent))...)
			cmd := v.person.prepare(exec.CommandContext(t.Context(), python, args...), "TOKEN="+v.person.token)
			cmd.Stdin = bytes.NewReader(sent)
			return runToEnd(t, cmd)
		})
		v.checkExitCode(v.checkEcho(sent, got), "7")
	})
	for _, protocol := range []string{"v4.channel.k8s.io", "v4.base64.channel.k8s.io", "channel.k8s.io", "base64.channel.k8s.io", ""} {
		t.Run("sub-protocol="+protocol, func(t *testing.T) {
			sent := unicodeText(100_000)
			v, got := compareVisits(t, b, program, func(v *visit) [4]string { return v.overWebSocket(protocol, sent, echoCommand(len(sent))) })
			if !strings.Contains(got[3], "non-zero exit code") {
				t.Errorf("the error channel has %q", got[3])
			}
			c := v.checkEcho(sent, result{7, got[1], got[2]})
			if strings.HasPrefix(protocol, "v4.") {
				v.checkExitCode(c, "7")
			} else if !strings.Contains(c.markers(), got[3]) { // older versions have only a text
				t.Errorf("the markers are %q, want the error %q", c.markers(), got[3])
			}
		})
	}
}

// overWebSocket runs a command, and returns what has arrived on each channel.
func (v *visit) overWebSocket(protocol string, stdin []byte, command []string) (channels [4]string) {
	t := v.t
	t.Helper()
	query := url.Values{"command": command, "stdin": {"true"}, "stdout": {"true"}, "stderr": {"true"}}
	server := v.bastion.team
	config, err := websocket.NewConfig("wss"+strings.TrimPrefix(server, "https")+"/api/v1/namespaces/default/pods/"+v.pod+"/exec?"+query.Encode(), server)
	check(t, err)
	config.Protocol = strings.Fields(protocol)
	config.Header.Set("Authorization", "Bearer "+v.person.token)
	config.TlsConfig = cluster.TLSConfig()
	config.TlsConfig.Certificates = nil
	conn, err := config.DialContext(t.Context())
	check(t, err)
	defer conn.Close()
	check(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	encoded := strings.Contains(protocol, "base64")
	go func() {
		for chunk := range slices.Chunk(stdin, 7001) {
			var message any = append([]byte{0}, chunk...)
			if encoded {
				message = "0" + base64.StdEncoding.EncodeToString(chunk)
			}
			if websocket.Message.Send(conn, message) != nil {
				return // the output will be short
			}
		}
	}()
	for {
		var message []byte
		err := websocket.Message.Receive(conn, &message)
		if errors.Is(err, io.EOF) {
			return channels
		}
		check(t, err)
		channel, data := message[0], message[1:]
		if encoded {
			channel -= '0'
			data, err = base64.StdEncoding.AppendDecode(nil, data)
			check(t, err)
		}
		channels[channel] += string(data)
	}
}

// TestRecordingOpensWithAge decrypts a recording with age's own program.
func TestRecordingOpensWithAge(t *testing.T) {
	needProgram(t, "age")
	identity := filepath.Join(t.TempDir(), "key.txt")
	check(t, exec.Command("age-keygen", "-o", identity).Run())
	recipient, err := exec.Command("age-keygen", "-y", identity).Output()
	check(t, err)
	b := startBastion(t, "input: true", fmt.Sprintf("recipients: [%s]", bytes.TrimSpace(recipient)))
	v := b.visit(t, b.recorded, labKubectl())
	sent := unicodeText(300_000)
	if got := v.run(bytes.NewReader(sent), "exec", "-i", v.pod, "--", "cat"); got != (result{stdout: string(sent)}) {
		t.Fatalf("exit code %d, %d of %d bytes, %s", got.code, len(got.stdout), len(sent), got.stderr)
	}
	file := v.file("")
	encrypted, err := os.ReadFile(file)
	check(t, err)
	messages := 0
	for line := range bytes.Lines(encrypted) {
		message, err := base64.StdEncoding.AppendDecode(nil, line)
		if messages++; err != nil || bytes.Contains(message, []byte("quoted")) {
			t.Errorf("line %d is not encrypted, or not base64: %v", messages, err)
		}
	}
	const decrypt = `while read -r line; do echo "$line" | base64 -d | age -d -i key.txt; done <`
	if manual, err := os.ReadFile("../../docs/recordings.md"); err != nil || !bytes.Contains(manual, []byte(decrypt)) {
		t.Errorf("the manual has another command than this test: %v", err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", decrypt+file)
	cmd.Dir = filepath.Dir(identity)
	plain := runToEnd(t, cmd)
	if plain.code != 0 {
		t.Fatalf("age: %s", plain.stderr)
	}
	path := filepath.Join(v.dir, "decrypted.cast")
	check(t, os.WriteFile(path, []byte(plain.stdout), 0o600))
	c := readAsciicast(t, path)
	if messages < 2 || c.torn || c.output() != string(sent) || c.input() != string(sent) {
		t.Errorf("%d messages have %d bytes of output and %d of input, want several with the %d that were sent", messages, len(c.output()), len(c.input()), len(sent))
	}
	c.playsAs(t, string(sent))
	b.verifies(t)
}

// TestRecordingIsNotNeededForTheAuditLog looks at the events of streams that are not recorded.
func TestRecordingIsNotNeededForTheAuditLog(t *testing.T) {
	b := startBastion(t)
	eachKubectl(t, func(t *testing.T, program kubectlProgram) {
		t.Run("the command of an exec", func(t *testing.T) {
			v := b.visit(t, b.unrecorded, program)
			if got := v.run(nil, "exec", v.pod, "--", "echo", "two words", `"größer"`, ""); got != (result{stdout: "two words \"größer\" \n"}) {
				t.Errorf("kubectl: %+v", got)
			}
			var command []string
			check(t, unmarshal([]byte(v.ended("").Annotations["kuberelay/command"]), &command))
			if want := []string{"echo", "two words", `"größer"`, ""}; !slices.Equal(command, want) {
				t.Errorf("the command is %q, want %q", command, want)
			}
		})
		for _, p := range []*person{b.unrecorded, b.recorded} {
			t.Run("a port-forward of "+p.name, func(t *testing.T) { checkForwardEvent(t, b.visit(t, p, program)) })
		}
	})
}

// checkForwardEvent forwards three ports, and uses two.
func checkForwardEvent(t *testing.T, v *visit) {
	t.Helper()
	begin := time.Now()
	w := v.openWindow(80, 24, "port-forward", "--address=127.0.0.1", "pod/"+v.pod, ":7", ":5432", ":9")
	const size = 200_000
	var used time.Time
	for _, port := range []string{"7", "5432"} {
		w.expect("Forwarding from ")
		conn, err := net.DialTimeout("tcp", w.expect(" -> "+port), waitLimit)
		check(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		check(t, conn.SetDeadline(time.Now().Add(waitLimit)))
		sent, got := randomBytes(size), make([]byte, size)
		go func() { _, _ = conn.Write(sent) }() // the echo will be short
		if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
			t.Fatalf("the echo of port %s differs: %v", port, err)
		}
		if used.IsZero() {
			used = time.Now()
		}
	}
	atLeast := time.Since(used)
	w.press("\x03")
	w.end()
	notes := v.ended("").Annotations
	atMost := time.Since(begin)
	if ports := strings.Split(notes["kuberelay/ports"], ","); !slices.Equal(ports, []string{"7", "5432"}) {
		t.Errorf("the ports are %q, want 7 and 5432", ports)
	}
	for _, key := range []string{"kuberelay/bytes-in", "kuberelay/bytes-out"} {
		if n, err := strconv.Atoi(notes[key]); err != nil || n < 2*size || n > 2*size*11/10 {
			t.Errorf("%s is %q, want %d and the frames' headers", key, notes[key], 2*size)
		}
	}
	took, err := time.ParseDuration(notes["kuberelay/duration-seconds"] + "s")
	if err != nil || took < atLeast.Truncate(time.Millisecond) || took > atMost {
		t.Errorf("the duration is %v, %v, want between %v and %v", took, err, atLeast, atMost)
	}
}
