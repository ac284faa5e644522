package errorstream

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/moby/spdystream/spdy"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The error stream is not the first one, as it is with client-go.
const stdoutID, errorID = 1, 3

// framed writes frames as client-go does.
func framed(frames ...spdy.Frame) string {
	var b bytes.Buffer
	framer, err := spdy.NewFramer(&b, nil)
	for _, f := range frames {
		if err == nil {
			err = framer.WriteFrame(f)
		}
	}
	if err != nil {
		panic(err)
	}
	return b.String()
}

func open(id spdy.StreamId, kind string) spdy.Frame {
	return &spdy.SynStreamFrame{StreamId: id, Headers: http.Header{"streamType": {kind}}}
}

func data(id spdy.StreamId, text string) string {
	return framed(&spdy.DataFrame{StreamId: id, Data: []byte(text)})
}

func last(id spdy.StreamId, text string) string {
	return framed(&spdy.DataFrame{StreamId: id, Flags: spdy.DataFlagFin, Data: []byte(text)})
}

func reset(id spdy.StreamId) string {
	return framed(&spdy.RstStreamFrame{StreamId: id, Status: spdy.Cancel})
}

// unknown has control frames of an unknown type, of another version, and without room for a stream ID.
const unknown = "\x80\x03\x00\x63\x01\x00\x00\x04\x00\x00\x00\x03" + "\x80\x02\x00\x03\x00\x00\x00\x04\x00\x00\x00\x03" +
	"\x80\x03\x00\x03\x00\x00\x00\x01\x03" + "\x80\x03\x00\x07\x00\x00\x00\x00"

var (
	opening = framed(open(stdoutID, "stdout"), &spdy.HeadersFrame{StreamId: stdoutID, Headers: http.Header{"a": {"b"}}}, open(errorID, "error"))
	replies = framed(&spdy.SynReplyFrame{StreamId: stdoutID}, &spdy.SynReplyFrame{StreamId: errorID})
	goAway  = framed(&spdy.GoAwayFrame{})
	row     = data(stdoutID, "row")
	space   = data(errorID, " ")
)

// session sends both sides' bytes in pieces of a size, and returns the stream and what its client gets.
func session(t *testing.T, fromClient, fromServer string, size int) (*Stream, *bytes.Buffer) {
	t.Helper()
	var server, client bytes.Buffer
	toServer, s := Follow(&server, &client)
	send := func(w io.Writer, text string) {
		for piece := range slices.Chunk([]byte(text), size) {
			if n, err := w.Write(piece); n != len(piece) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(piece), err)
			}
		}
	}
	send(toServer, fromClient)
	send(s, fromServer)
	if server.String() != fromClient {
		t.Errorf("the server got %q, want %q", &server, fromClient)
	}
	return s, &client
}

func TestWhatIsAddedToTheServersFrames(t *testing.T) {
	supplied := data(errorID, success)
	failure := last(errorID, string(Failure(io.EOF)))
	lastHeaders := framed(&spdy.HeadersFrame{CFHeader: spdy.ControlFrameHeader{Flags: spdy.ControlFlagFin}, StreamId: errorID})
	for name, c := range map[string]struct{ sent, want string }{
		"a cut":                       {row, row + failure},
		"a cut in a frame's head":     {row + goAway[:11], row + failure},
		"a cut in a frame's payload":  {row[:9], row[:9]},
		"a cut after other ends":      {last(stdoutID, "") + reset(stdoutID), last(stdoutID, "") + reset(stdoutID) + failure},
		"a cut after empty data":      {data(errorID, ""), data(errorID, "") + failure},
		"a cut after unknown frames":  {unknown + row, unknown + row + failure},
		"a cut behind a kuberelay":    {space + row, space + row + failure},
		"a Status":                    {data(errorID, "{}") + reset(errorID), data(errorID, "{}") + reset(errorID)},
		"a Status in the last frame":  {last(errorID, "{}") + goAway, last(errorID, "{}") + goAway},
		"a Status behind a kuberelay": {space + data(errorID, " {"), space + data(errorID, " {")},
		"a space before the end":      {space + goAway, space + goAway},
		"FIN without a Status":        {row + last(errorID, "") + goAway, row + supplied + last(errorID, "") + goAway},
		"HEADERS without a Status":    {lastHeaders, supplied + lastHeaders},
		"RST_STREAM without a Status": {row + reset(errorID) + goAway, row + supplied + reset(errorID) + goAway},
		"GOAWAY without a Status":     {row + goAway, row + supplied + goAway},
	} {
		t.Run(name, func(t *testing.T) {
			for size := 1; size <= len(replies+c.sent); size++ {
				s, client := session(t, unknown+data(stdoutID, "x")+opening+row, replies+c.sent, size)
				failed := s.Fail(io.EOF)
				if want := replies + space + c.want; client.String() != want || failed != strings.HasSuffix(want, failure) || s.Fail(io.EOF) {
					t.Fatalf("in pieces of %d, failed: %t\ngot  %q\nwant %q", size, failed, client, want)
				}
			}
		})
	}
}

func TestNothingIsAddedWithoutAnOpenErrorStream(t *testing.T) {
	closedReply := framed(&spdy.SynReplyFrame{CFHeader: spdy.ControlFrameHeader{Flags: spdy.ControlFlagFin}, StreamId: errorID})
	damaged := "\x80\x03\x00\x01\x00\x00\x00\x0e\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00text"
	for name, c := range map[string]struct{ fromClient, fromServer string }{
		"the client opens none":         {framed(open(errorID, "stdout")), replies + row + goAway},
		"its headers are damaged":       {damaged + opening, replies + row + goAway},
		"its headers are too large":     {framed(open(1, strings.Repeat("x", 1<<20)), open(errorID, "error")), replies + goAway},
		"neither side speaks SPDY":      {"hello, server", "hello"},
		"the server has not replied":    {opening, space},
		"the server refuses the stream": {opening, reset(errorID) + replies},
		"the reply closes the stream":   {opening, closedReply + row},
	} {
		for _, size := range []int{1, 1000} {
			if s, client := session(t, c.fromClient, c.fromServer, size); s.Fail(io.EOF) || client.String() != c.fromServer {
				t.Errorf("%s: the client got %q, want %q", name, client, c.fromServer)
			}
		}
	}
}

// writes counts the calls of Write, which fail with err.
type writes struct {
	n   int
	err error
}

func (w *writes) Write(p []byte) (int, error) {
	w.n++
	return len(p), w.err
}

func TestNoReasonFollowsAFailedWrite(t *testing.T) {
	s, _ := session(t, opening, replies, 1000)
	client := &writes{err: io.ErrShortWrite}
	s.client = client
	if _, err := io.WriteString(s, row); !errors.Is(err, client.err) || s.Fail(io.EOF) || client.n != 1 {
		t.Errorf("%d writes, %v", client.n, err)
	}
}

func TestOutputCostsNoAllocationAndNoFurtherWrite(t *testing.T) {
	s, _ := session(t, opening, replies, 1000)
	client := new(writes)
	s.client = client
	frames := []byte(strings.Repeat(data(stdoutID, strings.Repeat("x", 1000)), 20))
	for _, cut := range []int{4, 8, 500, 1010} {
		// With the race detector, a sync.Pool drops one buffer in four, which costs three allocations. Only the mean of
		// many runs stays below one.
		allocations := testing.AllocsPerRun(2000, func() {
			client.n = 0
			s.Write(frames[:cut])
			s.Write(frames[cut:])
		})
		if allocations > 0 || client.n > 2 {
			t.Errorf("cut at %d: %v allocations, and %d writes for 2", cut, allocations, client.n)
		}
	}
}

func TestOnlyVersions4And5HaveAStatus(t *testing.T) {
	for name, want := range map[string]bool{"": false, "v3.channel.k8s.io": false, "v4.channel.k8s.io": true, "v5.channel.k8s.io": true} {
		if got := HasStatus(http.Header{"X-Stream-Protocol-Version": {name}}); got != want {
			t.Errorf("%q: %t, want %t", name, got, want)
		}
	}
}

func TestAFailureHasABoundedReason(t *testing.T) {
	var s metav1.Status
	err := json.Unmarshal(append([]byte(Placeholder), Failure(errors.New(strings.Repeat(`"`, 1<<20)))...), &s)
	if err != nil || s.Status != metav1.StatusFailure || !strings.HasSuffix(s.Message, `"[cut]`) || len(s.Message) > 2*maxCause {
		t.Errorf("%.200v, %v", s, err)
	}
}

// FuzzStream: what the client gets does not depend on where the bytes are cut.
func FuzzStream(f *testing.F) {
	f.Add(unknown+opening, replies+unknown+row+space+reset(errorID), uint8(2))
	f.Fuzz(func(t *testing.T, fromClient, fromServer string, size uint8) {
		_, whole := session(t, fromClient, fromServer, 1<<30)
		if _, cut := session(t, fromClient, fromServer, int(size)+1); cut.String() != whole.String() {
			t.Errorf("whole: %q; cut: %q", whole, cut)
		}
	})
}
