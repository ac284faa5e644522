package replay

import (
	"bytes"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"
)

func TestBodyIsReadAgainFromItsBeginning(t *testing.T) {
	before := held.Total()
	b := New("", io.NopCloser(iotest.OneByteReader(strings.NewReader("0123456789"))), 64)
	first := b.Reader()
	if _, err := io.ReadFull(first, make([]byte, 4)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		got, err := io.ReadAll(b.Reader())
		if err != nil || string(got) != "0123456789" {
			t.Fatalf("read again: %q, %v", got, err)
		}
	}
	if rest, err := io.ReadAll(first); err != nil || string(rest) != "456789" {
		t.Errorf("the first attempt reads on: %q, %v", rest, err)
	}
	if !b.Rewindable() {
		t.Error("a short body must stay rewindable")
	}
	b.Release()
	if after := held.Total(); after != before {
		t.Errorf("%d bytes still counted as held after release, want %d", after, before)
	}
}

func TestBodyBeyondTheLimitStreamsOnce(t *testing.T) {
	before := held.Total()
	whole := bytes.Repeat([]byte("x"), 1000)
	b := New("", io.NopCloser(bytes.NewReader(whole)), 100)
	first := b.Reader()
	if got, err := io.ReadAll(first); err != nil || !bytes.Equal(got, whole) {
		t.Fatalf("the first attempt must see all: %d bytes, %v", len(got), err)
	}
	if b.Rewindable() {
		t.Error("a body beyond the limit must not be rewindable")
	}
	if _, err := b.Reader().Read(make([]byte, 1)); err != ErrNotKept {
		t.Errorf("second attempt: %v, want %v", err, ErrNotKept)
	}
	if after := held.Total(); after != before {
		t.Errorf("%d bytes held for a body that is not kept, want %d", after, before)
	}
}

func TestBodyThatTheClientBrokeOffIsNotSentAgain(t *testing.T) {
	b := New("", io.NopCloser(io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))), 100)
	if _, err := io.ReadAll(b.Reader()); err != io.ErrUnexpectedEOF {
		t.Fatalf("error %v, want %v", err, io.ErrUnexpectedEOF)
	}
	if b.Rewindable() {
		t.Error("a broken body must not be rewindable")
	}
}

// The client stops after half of its body. Readers wait for the rest; nothing else
// does.
func TestBodyAnswersWhileTheClientIsReadFrom(t *testing.T) {
	in, client := io.Pipe()
	asked := make(chan struct{}, 10)
	b := New("", io.NopCloser(readerFunc(func(p []byte) (int, error) {
		asked <- struct{}{}
		return in.Read(p)
	})), 100)
	read := make(chan string)
	for range 2 { // a lost attempt's reader, and the next attempt's
		go func() {
			got, err := io.ReadAll(b.Reader())
			if err != nil {
				t.Errorf("read: %v", err)
			}
			read <- string(got)
		}()
	}
	<-asked
	if _, err := io.WriteString(client, "half, "); err != nil {
		t.Fatal(err)
	}
	<-asked // the client is waited for
	within(t, func() {
		if !b.Rewindable() {
			t.Error("not rewindable while it comes")
		}
	})
	if _, err := io.WriteString(client, "half"); err != nil {
		t.Fatal(err)
	}
	client.Close()
	for range 2 {
		if got := <-read; got != "half, half" {
			t.Errorf("read %q", got)
		}
	}
}

// Release does not wait for a client that sends nothing.
func TestBodyIsReleasedWhileTheClientIsReadFrom(t *testing.T) {
	in, client := io.Pipe()
	asked := make(chan struct{}, 10)
	b := New("", io.NopCloser(readerFunc(func(p []byte) (int, error) {
		asked <- struct{}{}
		return in.Read(p)
	})), 100)
	var reader sync.WaitGroup
	reader.Go(func() { _, _ = b.Reader().Read(make([]byte, 1)) })
	<-asked
	within(t, b.Release)
	client.Close()
	reader.Wait()
}

type readerFunc func(p []byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// within fails the test when f waits for something.
func within(t *testing.T, f func()) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatal("it waits")
	}
}

// All requests together may keep only so much: then a body is streamed once.
func TestBodiesShareTheirMemory(t *testing.T) {
	free := maxHeld - held.Total()
	held.TryAcquire("", free, maxHeld)
	defer held.Release("", free)
	b := New("", io.NopCloser(strings.NewReader("0123456789")), 100)
	if got, err := io.ReadAll(b.Reader()); err != nil || string(got) != "0123456789" {
		t.Fatalf("read %q, %v", got, err)
	}
	if b.Rewindable() {
		t.Error("the body is kept, beyond what all bodies may take")
	}
}

func TestOneClientCannotUseUpTheMemoryForBodies(t *testing.T) {
	const size = 1 << 10
	others := maxHeld - held.Total() - 64*size
	held.TryAcquire("", others, maxHeld)
	defer held.Release("", others)
	kept := func(owner string) bool {
		b := New(owner, io.NopCloser(bytes.NewReader(make([]byte, size))), size)
		t.Cleanup(b.Release)
		io.Copy(io.Discard, b.Reader())
		return b.Rewindable()
	}
	n := 0
	for kept("batch") {
		n++
	}
	if other := kept("alice"); n != 56 || !other {
		t.Errorf("one client's bodies take %d of 64 KiB, want 56; another's is kept: %t", n, other)
	}
}
