package forward

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// arriving is a body whose bytes the test adds. A Read that would wait fails the test.
type arriving struct {
	bytes.Buffer
	t      *testing.T
	end    error
	notify func()
}

func (a *arriving) Ready() bool      { return a.Len() > 0 || a.end != nil }
func (a *arriving) OnReady(f func()) { a.notify = f }
func (a *arriving) Close() error     { return nil }

func (a *arriving) Read(p []byte) (int, error) {
	if !a.Ready() {
		a.t.Error("the read waits")
		return 0, io.ErrNoProgress
	}
	if a.Len() == 0 {
		return 0, a.end
	}
	return a.Buffer.Read(p)
}

func decompressedBody(t *testing.T, from io.ReadCloser) io.ReadCloser {
	resp := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Encoding": {"gzip"}}, Body: from}
	decompress(resp)
	t.Cleanup(func() { resp.Body.Close() })
	return resp.Body
}

// available returns what can be read without waiting.
func available(body io.Reader) (text string, err error) {
	for buf := make([]byte, 1000); err == nil && Ready(body); {
		var n int
		n, err = body.Read(buf)
		text += string(buf[:n])
	}
	return text, err
}

func TestEventsLeaveTheDecompressorWhereverTheInputPauses(t *testing.T) {
	one, two := fakeapi.Gzip([]byte("one\n")), fakeapi.Gzip([]byte("two\n"))
	input := slices.Concat(one, fakeapi.Gzip(nil), two)
	for pause := range len(input) {
		from := &arriving{t: t}
		body := decompressedBody(t, from).(notifyingGzipBody)
		from.Write(input[:pause])
		first, err := available(body)
		if err != nil || pause >= len(one) && len(first) < len("one\n") {
			t.Fatalf("after %d bytes: %q, %v", pause, first, err)
		}
		from.Write(input[pause:])
		if rest, err := available(body); err != nil || first+rest != "one\ntwo\n" {
			t.Fatalf("pause after %d bytes: %q and %q, %v", pause, first, rest, err)
		}
		if body.next != nil || body.unread != nil {
			t.Fatalf("pause after %d bytes: the idle body keeps its decompressor", pause)
		}
	}
}

// Gateways compress a whole response as one member.
func TestAFlushInsideAMemberIsPassedOn(t *testing.T) {
	from := &arriving{t: t}
	body, w := decompressedBody(t, from).(notifyingGzipBody), gzip.NewWriter(from)
	for _, event := range []string{"one\n", "two\n"} {
		woken := 0
		body.OnReady(func() { woken++ })
		_, _ = io.WriteString(w, event)
		if _ = w.Flush(); woken != 0 {
			t.Fatal("woken without input")
		}
		from.notify()
		if body.OnReady(func() { woken++ }); woken != 2 {
			t.Errorf("woken %d times, want for the input and for the output", woken)
		}
		if got, err := available(body); got != event || err != nil {
			t.Errorf("%q, %v; want %q", got, err, event)
		}
	}
}

func TestACompressedStreamEndsCleanlyOnlyBetweenMembers(t *testing.T) {
	member, lost := fakeapi.Gzip([]byte("one\n")), errors.New("lost")
	for cut := range len(member) + 1 {
		for _, end := range []error{io.EOF, lost} {
			from, want := &arriving{t: t, end: end}, end
			from.Write(slices.Concat(member, member[:cut]))
			if end == io.EOF && cut%len(member) != 0 {
				want = io.ErrUnexpectedEOF
			}
			if got, err := available(decompressedBody(t, from)); !errors.Is(err, want) || len(got) < 4 ||
				got != "one\none\n"[:len(got)] {
				t.Errorf("%v after %d bytes: %q, %v; want %v", end, cut, got, err, want)
			}
		}
	}
}

func TestDamagedCompressionIsAnError(t *testing.T) {
	member := fakeapi.Gzip([]byte("one\n"))
	member[len(member)-5]++
	for want, input := range map[error][]byte{gzip.ErrChecksum: member, gzip.ErrHeader: []byte(`{"type":"ADDED"}`)} {
		from := &arriving{t: t}
		from.Write(input)
		if _, err := available(decompressedBody(t, from)); !errors.Is(err, want) {
			t.Errorf("error %v, want %v", err, want)
		}
	}
}

func TestAHighRatioOfCompressionIsUnpackedOnlyAsItIsRead(t *testing.T) {
	from := &arriving{t: t}
	from.Write(fakeapi.Gzip(make([]byte, 16<<20)))
	sent, body := from.Len(), decompressedBody(t, from).(notifyingGzipBody)
	if !body.Ready() || len(body.unread) > smallCopy || from.Len() < sent/2 {
		t.Errorf("%d bytes wait, and %d of %d are still compressed", len(body.unread), from.Len(), sent)
	}
}

func TestCloseEndsAReadThatWaitsForCompressedBytes(t *testing.T) {
	member := fakeapi.Gzip([]byte("one\n"))
	for _, sent := range [][]byte{member, member[:12]} {
		synctest.Test(t, func(t *testing.T) {
			from, to := io.Pipe()
			body, ended := decompressedBody(t, from).(*gzipBody), make(chan error)
			go func() {
				_, err := io.ReadAll(body)
				ended <- err
			}()
			_, _ = to.Write(sent)
			if synctest.Wait(); (body.next == nil) != (len(sent) == len(member)) {
				t.Errorf("after %d bytes, want a decompressor only inside a member", len(sent))
			}
			if body.Close(); <-ended == nil {
				t.Error("the read ends cleanly")
			}
		})
	}
}
