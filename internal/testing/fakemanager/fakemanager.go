// Package fakemanager replaces systemd in tests of a process's notifications
// (sd_notify(3)).
package fakemanager

import (
	"net"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// deadline is how long to wait for a message.
const deadline = time.Minute

// Manager is a service manager. As systemd does, it takes every message at once: the
// kernel keeps only ten, and then a process that sends another waits.
type Manager struct {
	Socket string // the value for NOTIFY_SOCKET

	t        testing.TB
	messages chan string
	taking   sync.Mutex // held while a message is taken, or none may be
}

// Listen makes the test a service manager until it ends.
func Listen(t testing.TB) *Manager {
	t.Helper()
	m := &Manager{Socket: filepath.Join(t.TempDir(), "notify"), t: t, messages: make(chan string, 10_000)}
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: m.Socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		buffer := make([]byte, 4096)
		for {
			n, err := c.Read(buffer)
			if err != nil {
				return // closed below
			}
			m.taking.Lock()
			m.messages <- string(buffer[:n])
			m.taking.Unlock()
		}
	}()
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		<-ended
	})
	return m
}

// Next waits for a message and returns it whole. It fails the test if none arrives.
func (m *Manager) Next() string {
	m.t.Helper()
	select {
	case message := <-m.messages:
		return message
	case <-time.After(deadline):
		m.t.Fatal("no message")
		return ""
	}
}

// Hang has the manager take no messages, but for one more, until resume is called.
func (m *Manager) Hang() (resume func()) {
	m.taking.Lock()
	return sync.OnceFunc(m.taking.Unlock)
}

// Forget drops the messages that have arrived so far.
func (m *Manager) Forget() {
	for len(m.messages) > 0 {
		<-m.messages
	}
}
