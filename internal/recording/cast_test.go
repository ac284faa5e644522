package recording

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

func TestTheFileSaysWhoDidWhatAndWhen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRig(t, Config{}).open(v5, func(r *Request) {
			r.As, r.SourceIP = "ann@example.org", "10.0.0.1"
			r.ReadQuery(url.Values{"command": {"sh", "-l"}, "container": {"app"}, "tty": {"1"}})
		})
		time.Sleep(1500 * time.Microsecond)
		c.send(stdin, "password\r")
		c.send(stdout, "$ ")
		time.Sleep(400*24*time.Hour + time.Second)
		c.send(stdout, "a year later\xe2\x82")
		c.Close(Outcome{Message: "the client was revoked"})
		equal(t, c.content(), `{"version":2,"width":80,"height":24,"timestamp":946684800,"title":"dev/ann in shop/web-0 of prod","command":"sh -l",`+
			`"kuberelay":{"version":1,"id":"id-001","client":"dev","person":"ann","as":"ann@example.org","sourceIP":"10.0.0.1","cluster":"prod",`+
			`"namespace":"shop","pod":"web-0","container":"app","subresource":"exec","command":["sh","-l"],"tty":true,"recorded":true,"started":"2000-01-01T00:00:00Z"}}
[0.001500,"o","$ "]
[34560001.001500,"o","a year later"]
[34560001.001500,"m","kuberelay has ended the shell: the client was revoked"]
[34560001.001500,"o","`+"\ufffd\ufffd"+`"]
`)
	})
}

func TestATerminalIsWhatTheAPIServerTakesForOne(t *testing.T) {
	for query, want := range map[string]bool{"": false, "tty=0": false, "tty=FALSE": false, "tty": true, "tty=no": true, "tty=true&tty=false": true} {
		values, err := url.ParseQuery(query)
		must(t, err)
		var s Session
		if s.ReadQuery(values); s.TTY != want {
			t.Errorf("%q: %v", query, s.TTY)
		}
	}
}

func TestOfABinaryStreamTheBeginningIsKept(t *testing.T) {
	archive := "name\xc3" + "\x00" + strings.Repeat("\xff\x01data", 40000)
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte(archive)))
	for _, c := range []struct {
		on    channel
		input bool
		kept  string
	}{{stdout, false, archive[:maxBinaryRecorded]}, {stdin, true, archive[:maxBinaryRecorded]}, {stdin, false, ""}} {
		shell, name := newRig(t, Config{Input: c.input}).open(v5, withoutTerminal), channelNames[c.on]
		shell.send(c.on, archive[:5])
		for part := range slices.Chunk([]byte(archive[5:]), 30000) {
			shell.send(c.on, string(part))
		}
		equal(t, shell.Close(Outcome{}).Streams, map[string]Stream{name: {Bytes: int64(len(archive)), Binary: true, SHA256: hash}})
		var kept []byte
		events := slices.DeleteFunc(eventsOf(t, shell.content()), func(e string) bool {
			text, binary := strings.CutPrefix(e, "b "+name+":")
			if binary {
				kept, _ = base64.StdEncoding.AppendDecode(kept, []byte(text))
			}
			return binary || c.kept != "" && e[1:] == " name"
		})
		equal(t, events, []string{"m " + name + " is binary", "m " + name + " had 240006 bytes with the SHA-256 " + hash})
		if string(kept) != c.kept {
			t.Errorf("%s: %d bytes are kept, want %d", name, len(kept), len(c.kept))
		}
	}
}

func TestANULDoesNotEndTheRecordOfText(t *testing.T) {
	r := newRig(t, Config{})
	late := strings.Repeat("x", sniffSize) + "\x00" + strings.Repeat("y", maxBinaryRecorded)
	for text, c := range map[string]*connection{late: r.open(v5, withoutTerminal), "\x00" + late: r.open(v5)} {
		c.send(stdout, text[:100])
		c.send(stdout, text[100:])
		c.send(stdout, "\x00")
		c.Close(Outcome{})
		c.wantEvents("o " + text + "\x00")
	}
}

// The hash of a password that was piped in would give it away.
func TestInputThatIsNotRecordedLeavesOnlyItsSize(t *testing.T) {
	c := newRig(t, Config{}).open(v5, withoutTerminal)
	c.send(stdin, "hunter2\xc3")
	equal(t, c.Close(Outcome{}).Streams, map[string]Stream{"stdin": {Bytes: 8}})
	c.wantEvents()
}

func TestHowAShellEnded(t *testing.T) {
	r := newRig(t, Config{})
	for sent, want := range map[string]string{
		`{"metadata":{},"status":"Success"}`:            "m exit status 0",
		`{"status":"Failure","message":"no such file"}`: "m error: no such file",
		"command terminated with non-zero exit code":    "m error: command terminated with non-zero exit code",
		strings.Repeat("x", 1<<20):                      "m error: " + strings.Repeat("x", maxStatus),
	} {
		c := r.open(v5)
		c.send(status, sent)
		c.Close(Outcome{})
		c.wantEvents(want)
	}
}

func TestARecordingNamesWhatEndedItsSession(t *testing.T) {
	r := newRig(t, Config{})
	for _, c := range []struct {
		status string
		closed flight.CloseReason
		want   []string
	}{
		{exit3, flight.CloseClient, []string{"exit", "", "m exit status 3"}},
		{"not found", flight.CloseUpstream, []string{"exit", "not found", "m error: not found"}},
		{"", flight.CloseClient, []string{"client", "", "m the client has closed the connection"}},
		{"", flight.CloseUpstream, []string{"upstream", "", "m the API server has closed the connection without an exit status"}},
	} {
		shell := r.open(v5)
		shell.send(status, c.status)
		result := shell.Close(Outcome{EndedBy: c.closed})
		equal(t, append([]string{result.EndedBy, result.Error}, eventsOf(t, shell.content())...), c.want)
	}
}

func TestOnlyTheFileHasAllOfALongCommand(t *testing.T) {
	r := newRig(t, Config{})
	command := []string{"sh", "-c", strings.Repeat("ä", 1<<20), "more"}
	c := r.open(v5, func(r *Request) { r.Command, r.Container = command, command[2] })
	result := c.Close(Outcome{})
	equal(t, result.Command, []string{"sh", "-c", command[2][:maxCommand-6] + "[cut]"})
	equal(t, len(result.Container), maxName+len("[cut]"))
	var header struct{ Kuberelay Session }
	must(t, json.Unmarshal([]byte(c.content()), &header))
	equal(t, slices.Equal(header.Kuberelay.Command, command) && command[3] == "more", true)
	r.wantProblems()
}

func TestACommandCannotDriveTheTerminalOfWhoeverPrintsTheFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, command := newRig(t, Config{}), []string{"\u009b2J\x7f\u202eä"}
		c := r.open(v5, func(r *Request) { r.Command = command })
		index, err := os.ReadFile(r.path(indexDirectory, "2000-01-01"+indexSuffix))
		must(t, err)
		for _, content := range []string{c.content(), string(index)} {
			if strings.ContainsAny(content, "\u009b\x7f\u202e") || !strings.Contains(content, `"\u009b2J\u007f\u202eä"`) {
				t.Errorf("a file has %q", content)
			}
		}
	})
}
