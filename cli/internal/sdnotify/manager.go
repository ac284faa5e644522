package sdnotify

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// Manager is the service manager that started this process. The methods of a
// nil Manager do nothing.
type Manager struct {
	socket   string
	watchdog time.Duration // zero: there is no watchdog
}

// Systemd returns the manager of this process; nil if there is none. With
// Type=notify or notify-reload, systemd sets the variables that announce it.
//
// Call it once, at startup, from main: it unsets the variables, so that child
// processes do not act as the service.
func Systemd() (*Manager, error) {
	socket := os.Getenv("NOTIFY_SOCKET")
	watchdog, watchdogErr := daemon.SdWatchdogEnabled(true)
	if err := os.Unsetenv("NOTIFY_SOCKET"); err != nil {
		return nil, err
	}
	if watchdogErr != nil {
		return nil, fmt.Errorf("invalid WATCHDOG_USEC or WATCHDOG_PID: %w", watchdogErr)
	}
	if socket == "" {
		return nil, nil
	}
	return &Manager{socket: socket, watchdog: watchdog}, nil
}

// Ready reports that the process is ready, also after a reload.
func (m *Manager) Ready() error { return m.send("READY=1") }

// Reloading reports that the configuration is being reloaded; [Manager.Ready]
// ends that.
func (m *Manager) Reloading() error {
	// With Type=notify-reload, systemd requires the time in this message.
	return m.send("RELOADING=1", strings.TrimSpace(daemon.SdNotifyMonotonicUsec()))
}

// stopMargin is how long a shutdown may take in addition to the grace time.
const stopMargin = 5 * time.Second

// Stopping reports that the process is stopping, and asks for the grace time
// even if the unit's TimeoutStopSec= is shorter.
func (m *Manager) Stopping(grace time.Duration) error {
	return m.send("STOPPING=1", fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", (grace+stopMargin).Microseconds()))
}

// Status sets the text that systemctl status shows. It shows only the first
// line.
func (m *Manager) Status(text string) error {
	line, _, _ := strings.Cut(text, "\n")
	return m.send("STATUS=" + line)
}

// send sends one message. If the manager is gone, that is not an error.
func (m *Manager) send(lines ...string) error {
	if m == nil {
		return nil
	}
	// Package net also treats a leading @ as an abstract socket.
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: m.socket, Net: "unixgram"})
	if err != nil {
		if errors.Is(err, os.ErrNotExist) || refused(err) {
			return nil
		}
		return fmt.Errorf("notify the service manager: %w", err)
	}
	defer func() { _ = c.Close() }() // closing cannot affect a datagram that was sent
	// Do not block for long if the socket's queue is full: the next message makes up for a lost one.
	if err := c.SetWriteDeadline(time.Now().Add(time.Second)); err != nil {
		return fmt.Errorf("notify the service manager: %w", err)
	}
	if _, err := c.Write([]byte(strings.Join(lines, "\n"))); err != nil {
		return fmt.Errorf("notify the service manager: %w", err)
	}
	return nil
}
