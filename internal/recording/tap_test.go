package recording

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/moby/spdystream/spdy"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const exit3 = `{"metadata":{},"status":"Failure","reason":"NonZeroExitCode","details":{"causes":[{"reason":"ExitCode","message":"3"}]}}`

func TestAShellIsRecordedWhereverItsBytesAreCut(t *testing.T) {
	long := strings.Repeat("0123456789", 20)
	script := []piece{
		{resize, []byte(`{"Width":120,"Height":40}` + "\n")}, {stdout, []byte("$ ")}, {stdin, []byte("ls \xc3")}, {stdin, []byte("\xa4\r")},
		{stdout, []byte("\xe2\x82")}, {stdout, []byte("\xac\x1b[1m" + long)}, {stderr, []byte("\"no\"\r\n")},
		{resize, []byte(`{"Height":50,"Wid`)}, {resize, []byte(`th":100}{"Width":0,"Height":0}`)}, {status, []byte(exit3)},
	}
	for _, w := range wires() {
		t.Run(w.name(), func(t *testing.T) {
			r := newRig(t, Config{Input: true})
			for _, size := range []int{1, 2, 3, 7, 1000} {
				c := r.connect(w)
				client, fromServer := w.open()
				pass := func(on channel, frames []byte) {
					for part := range slices.Chunk(frames, size) {
						must(t, c.pass(on, part))
					}
				}
				pass(stdin, client)
				pass(stdout, fromServer)
				for _, p := range script {
					frame := w.frame(p.channel, string(p.data))
					if pass(p.channel, frame); p.channel != stdin && p.channel != resize {
						fromServer = append(fromServer, frame...)
					}
				}
				equal(t, c.received.Bytes(), fromServer)
				result := c.Close(Outcome{EndedBy: "upstream"})
				c.wantEvents("r 120x40", "o $ ", "i ls ä\r", "o €\x1b[1m"+long+"\"no\"\r\n", "r 100x50", "m exit status 3")
				equal(t, result.ExitCode, new(3))
				equal(t, result.Streams, map[string]Stream{"stdin": {Bytes: 6}, "stdout": {Bytes: 209}, "stderr": {Bytes: 6}})
			}
			equal(t, r.wantProblems().Checked, 5)
			equal(t, r.results(), map[string]uint64{"complete": 5})
		})
	}
}

func TestFragmentsAndControlFramesOfAWebSocket(t *testing.T) {
	c := newRig(t, Config{Input: true}).open(v5)
	for _, masked := range []bool{true, false} {
		on := map[bool]channel{true: stdin, false: stdout}[masked]
		must(t, c.pass(on, slices.Concat(
			wsFrame(opBinary, masked, ""), wsFrame(opContinuation, masked, string(rune(on))+"a"), wsFrame(finalBit|opPing, masked, "\x01ping"),
			wsFrame(finalBit|opContinuation, masked, "b"), wsFrame(finalBit|opBinary, masked, ""), wsFrame(finalBit|opBinary, masked, "\xff\x00"),
			v5.frame(on, strings.Repeat("c", 70000)), wsFrame(finalBit|opClose, masked, "\x03\xe8"),
		)))
	}
	c.wantEvents("i ab"+strings.Repeat("c", 70000), "o ab"+strings.Repeat("c", 70000))
}

// Kubernetes' client for .NET sends each write as a fragment with a channel of its own.
func TestAMessageThatNeverEndsIsReadAsTheAPIServerReadsIt(t *testing.T) {
	const size = "\x04" + `{"Width":100,"Height":30}`
	for _, c := range []struct{ fragments, want []string }{
		{[]string{size, "\x00ls", "\x00 -l\n", size, "\xff\x00"}, []string{"r 100x30", "i ls -l\n", "r 100x30"}},
		{[]string{"\x00ls", "\x00 -l\n", "\xff\x00"}, []string{"i ls -l\n"}},
		{[]string{"\x00ls", size}, []string{"i ls" + size, "r 100x30"}}, // input, to a server that joins fragments
	} {
		shell, op := newRig(t, Config{Input: true}).open(v5, withoutTerminal), byte(opBinary)
		for _, fragment := range c.fragments {
			must(t, shell.fromClient(wsFrame(op, true, fragment)))
			op = opContinuation
		}
		shell.wantEvents(c.want...)
	}
}

func TestMalformedFramesEndTheShellAndDoNotPass(t *testing.T) {
	const whole = finalBit | opBinary
	base64Wire, overSPDY := webSocketWire("base64.channel.k8s.io"), spdyWire("v4.channel.k8s.io")
	control := func(kind, length int, payload string) []byte {
		return append([]byte{0x80, 3, 0, byte(kind), 0, byte(length >> 16), byte(length >> 8), byte(length)}, payload...)
	}
	random := make([]byte, 3000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	for name, c := range map[string]struct {
		wire   wire
		from   channel
		frames []byte
		want   string
	}{
		"a compressed frame":                {v5, stdout, wsFrame(whole|0x40, false, "\x01x"), "the API server has sent a compressed"},
		"a client without a mask":           {v5, stdin, wsFrame(whole, false, "\x00x"), "the client has sent a WebSocket frame with the other side's masking"},
		"a server with a mask":              {v5, stdout, wsFrame(whole, true, "\x01x"), "masking"},
		"a length of 2^63":                  {v5, stdout, []byte("\x82\x7f\x80\x00\x00\x00\x00\x00\x00\x00"), "9223372036854775808 bytes"},
		"a long ping":                       {v5, stdin, wsFrame(finalBit|opPing, true, strings.Repeat("x", 126)), "control frame"},
		"an unknown opcode":                 {v5, stdin, wsFrame(finalBit|3, true, "\x00x"), "opcode 3"},
		"a continuation of nothing":         {v5, stdin, wsFrame(finalBit, true, "\x00x"), "out of order"},
		"an unknown channel":                {v5, stdout, wsFrame(whole, false, "\x05x"), "unknown channel 5"},
		"output from the client":            {v5, stdin, wsFrame(whole, true, "\x01x"), "other side's channel stdout"},
		"input from the server":             {v5, stdout, wsFrame(whole, false, "\x00x"), "other side's channel stdin"},
		"data in a close signal":            {v5, stdin, wsFrame(whole, true, "\xff\x00x"), "close signal"},
		"half a close signal":               {v5, stdin, wsFrame(whole, true, "\xff"), "ends too early"},
		"a close signal before version 5":   {webSocketWire("v4.channel.k8s.io"), stdin, wsFrame(whole, true, "\xff\x00"), "unknown channel 255"},
		"input in a fragment of base64":     {base64Wire, stdin, append(wsFrame(opText, true, "0"), wsFrame(finalBit, true, "0aWQK")...), "could be read as input"},
		"a size that is no JSON":            {v5, stdin, v5.frame(resize, "80x24}"), "terminal size"},
		"a size without an end":             {v5, stdin, v5.frame(resize, strings.Repeat(" ", 300)), "terminal size"},
		"no base64":                         {base64Wire, stdout, wsFrame(whole, false, "1!!!!"), "not base64"},
		"base64 that is cut":                {base64Wire, stdin, wsFrame(whole, true, "0YWJjZ"), "ends too early"},
		"base64 after its padding":          {base64Wire, stdout, append(wsFrame(opText, false, "1YQ=="), wsFrame(finalBit, false, "YQ==")...), "not base64"},
		"data on no stream":                 {overSPDY, stdout, overSPDY.frame(stdout, "x"), "unknown SPDY stream 5"},
		"a stream of an unknown type":       {overSPDY, stdin, spdyFramed(synStream(1, "streamType", "data")), "unknown type"},
		"two streams of a type":             {overSPDY, stdin, spdyFramed(synStream(1, "streamType", "stdin"), synStream(3, "streamType", "stdin")), "taken"},
		"two types of a stream":             {overSPDY, stdin, spdyFramed(synStream(1, "streamType", "stdin"), synStream(1, "streamType", "resize")), "taken"},
		"a stream of the server":            {overSPDY, stdout, spdyFramed(synStream(2, "streamType", "stdout")), "type 1"},
		"headers that inflate to a MiB":     {overSPDY, stdin, spdyFramed(synStream(1, "x", strings.Repeat("x", 1<<20))), "damaged or too large"},
		"large compressed headers":          {overSPDY, stdin, spdyFramed(synStream(1, "x", string(random))), "control frame"},
		"a reply of 16 MiB":                 {overSPDY, stdout, control(2, 1<<24-1, ""), "16777215 bytes"},
		"headers that are not compressed":   {overSPDY, stdin, control(1, 14, "\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00text"), "damaged or too large"},
		"more headers for a stream":         {overSPDY, stdin, spdyFramed(&spdy.HeadersFrame{StreamId: 1, Headers: http.Header{}}), "type 8"},
		"a frame hidden in a reset":         {overSPDY, stdin, control(3, 17, "\x00\x00\x00\x07\x00\x00\x00\x01"+string(overSPDY.frame(stdin, "x"))), "type 3 and 17 bytes"},
		"a frame hidden in settings":        {overSPDY, stdin, control(4, 12, "\x00\x00\x00\x00"+string(overSPDY.frame(stdin, ""))), "settings"},
		"a control frame of SPDY version 2": {overSPDY, stdout, []byte("\x80\x02\x00\x06\x00\x00\x00\x04"), "version 2"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, Config{OnFailure: OnFailureIgnore})
			shell, other := r.connect(c.wire), r.open(v5)
			wantError(t, shell.pass(c.from, c.frames), c.want)
			shell.wantEnded(c.want)
			equal(t, shell.received.Len(), 0)
			if result := shell.Close(Outcome{}); !strings.Contains(result.Failure, c.want) {
				t.Errorf("the failure is %q", result.Failure)
			}
			other.send(stdout, "goes on")
			other.Close(Outcome{})
			equal(t, r.results(), map[string]uint64{"malformed": 1, "complete": 1})
			must(t, r.State().Err)
		})
	}
}

func TestSPDYsOwnFramesPass(t *testing.T) {
	c := newRig(t, Config{}).open(spdyWire("v5.channel.k8s.io"))
	frames := spdyFramed(
		&spdy.PingFrame{Id: 1}, &spdy.SettingsFrame{FlagIdValues: []spdy.SettingsFlagIdValue{{Id: 4, Value: 100}}},
		&spdy.WindowUpdateFrame{StreamId: 3, DeltaWindowSize: 1}, &spdy.DataFrame{StreamId: streamOf(stdout), Flags: spdy.DataFlagFin},
		&spdy.RstStreamFrame{StreamId: 3, Status: spdy.Cancel}, &spdy.GoAwayFrame{},
	)
	must(t, c.fromClient(frames))
	must(t, c.fromServer(frames))
	equal(t, c.received.Bytes(), frames)
	c.wantEvents()
}

// seen is what the client's end of a connection has got on each channel.
func (c *connection) seen() (got [channels]string) {
	c.t.Helper()
	client, server := c.tap.protocol.readers()
	opened, _ := c.wire.open()
	_, err := client.read(nil, opened)
	must(c.t, err)
	pieces, err := server.read(nil, c.received.Bytes())
	must(c.t, err)
	equal(c.t, server.unfinished(), 0)
	for _, p := range pieces {
		got[p.channel] += string(p.data)
	}
	return got
}

func TestTheReasonFollowsHalfAFrame(t *testing.T) {
	for _, w := range wires() {
		t.Run(w.name(), func(t *testing.T) {
			c := newRig(t, Config{}).open(w)
			must(t, c.fromServer(append(w.frame(stdout, "whole"), w.frame(stdout, strings.Repeat("x", 32<<10))[:32<<10]...)))
			c.tap.Explain(errors.New("the client was revoked"))
			got := c.seen()
			var told metav1.Status
			must(t, json.Unmarshal([]byte(got[status]), &told))
			equal(t, []string{got[stdout], told.Status, told.Message}, []string{"whole", "Failure", "kuberelay has ended the exec session: the client was revoked"})
		})
	}
}

func TestAnUpstreamKuberelaysPlaceholderIsNoExitStatus(t *testing.T) {
	w := spdyWire("v4.channel.k8s.io")
	r := newRig(t, Config{})
	c := r.open(w, func(r *Request) { r.Notice = "Recorded." })
	must(t, c.fromServer(slices.Concat(w.frame(status, " "), w.frame(status, " "), w.frame(stdout, "row"))))
	c.tap.Explain(errors.New("why"))
	var told metav1.Status
	must(t, json.Unmarshal([]byte(c.seen()[status]), &told))
	equal(t, told.Message, "kuberelay has ended the exec session: why")
	result := c.Close(Outcome{EndedBy: "upstream"})
	equal(t, []string{result.EndedBy, result.Error}, []string{"upstream", ""})
	c.wantEvents("o Recorded.\r\nrow", "m the API server has closed the connection without an exit status")

	c = r.open(w)
	must(t, c.fromServer(slices.Concat(w.frame(status, " "), w.frame(status, "not"), w.frame(status, " "), w.frame(status, "found"))))
	equal(t, c.Close(Outcome{}).Error, "not found")
}

func TestOldProtocolsGetTheReasonAsText(t *testing.T) {
	c := newRig(t, Config{}).open(webSocketWire(""))
	c.tap.Explain(errors.New("why"))
	equal(t, c.seen()[status], "kuberelay has ended the exec session: why")
}

func TestNoReasonIsSentWhereItWouldDoHarm(t *testing.T) {
	for name, c := range map[string]struct {
		wire   wire
		frames []byte
	}{
		"within a long frame":     {v5, v5.frame(stdout, strings.Repeat("x", 1<<20))[:maxHeld+1]},
		"within a message":        {v5, wsFrame(opBinary, false, "\x01x")},
		"after a close frame":     {v5, wsFrame(finalBit|opClose, false, "")},
		"after the exit status":   {v5, v5.frame(status, exit3)},
		"without an error stream": {spdyWire(""), nil},
	} {
		t.Run(name, func(t *testing.T) {
			shell := newRig(t, Config{}).connect(c.wire)
			must(t, shell.fromServer(c.frames))
			if !shell.tap.Explain(errors.New("why")) || !bytes.Equal(shell.received.Bytes(), c.frames) {
				t.Errorf("the client has got %d bytes, want %d", shell.received.Len(), len(c.frames))
			}
		})
	}
}

func TestAFrameOfManyMegabytesIsNotHeld(t *testing.T) {
	for _, w := range wires() {
		c := newRig(t, Config{}).open(w)
		frame := w.frame(stdout, strings.Repeat("x", 2<<20))
		var sent int
		for part := range slices.Chunk(frame, 10000) {
			must(t, c.fromServer(part))
			if sent += len(part); sent-c.received.Len() > maxHeld {
				t.Fatalf("%s: %d bytes are held", w.name(), sent-c.received.Len())
			}
		}
		if c.Close(Outcome{}).Streams["stdout"].Bytes != 2<<20 || !bytes.Equal(c.received.Bytes(), frame) {
			t.Errorf("%s: the frame has changed", w.name())
		}
	}
}
