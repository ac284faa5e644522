package sdnotify

import (
	"context"
	"time"
)

// statusInterval is how often the text for systemctl status is updated.
const statusInterval = 2 * time.Second

// Watch is what is reported to a [Manager] periodically.
type Watch struct {
	// Status returns the text for systemctl status. It is sent when it has
	// changed.
	Status func() string
	// Awake, unless it is nil, returns a channel that is closed as soon as the
	// status can change again.
	Awake func() <-chan struct{}
	// Check returns an error if the data path does not respond. While Check fails, the watchdog is not
	// notified, so the manager kills and restarts the process after the watchdog's timeout. Check may take a
	// third of that timeout.
	Check func(context.Context) error
	// Failed is called with the error of Check when it begins to fail, and with
	// nil when it has recovered.
	Failed func(error)
}

// Run reports w to the manager until ctx ends. Without a manager it returns at
// once; without a watchdog, Check is not called. Status is called on the same
// goroutine as Check, so a hang in either one triggers the watchdog.
func (m *Manager) Run(ctx context.Context, w Watch) {
	if m == nil {
		return
	}
	status := time.After(statusInterval)
	var awake <-chan struct{} // set in place of status
	var feed <-chan time.Time
	if m.watchdog > 0 {
		// So two checks may time out before the watchdog does.
		ticker := time.NewTicker(m.watchdog / 3)
		defer ticker.Stop()
		feed = ticker.C
	}
	sent := m.sendStatus(w, "")
	failing := error(nil)
	for {
		select {
		case <-ctx.Done():
			return
		case <-status:
			sent = m.sendStatus(w, sent)
			status = time.After(statusInterval)
			if w.Awake != nil {
				status = nil
				awake = w.Awake()
			}
		case <-awake:
			status = time.After(statusInterval)
			awake = nil
		case <-feed:
			failing = m.feed(ctx, w, failing)
		}
	}
}

// sendStatus sends the status if it has changed. If a message is lost, the next one
// corrects it.
func (m *Manager) sendStatus(w Watch, before string) string {
	current := w.Status()
	if current != before && m.Status(current) != nil {
		return before
	}
	return current
}

// feed notifies the watchdog, unless the check fails; before is the result of
// the last check.
func (m *Manager) feed(ctx context.Context, w Watch, before error) error {
	bounded, cancel := context.WithTimeout(ctx, m.watchdog/3)
	defer cancel()
	err := w.Check(bounded)
	if ctx.Err() != nil { // the process is ending
		return before
	}
	if err == nil {
		err = m.send("WATCHDOG=1")
	}
	if (err == nil) != (before == nil) {
		w.Failed(err)
	}
	return err
}
