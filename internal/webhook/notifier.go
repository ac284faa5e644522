package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

const (
	// maxQueued bounds the queue. Further notices are dropped.
	maxQueued = 256
	// reservedForGranted is extra room for Granted notices. A client whose grant needs no approval
	// must not be able to suppress its notice by flooding the queue with requests.
	reservedForGranted = 256
	// Retries use exponential backoff, unless Retry-After asks for a longer delay.
	initialBackoff = 2 * time.Second
	maxBackoff     = time.Minute
	// retryLimit is how long one notice is retried. Later notices wait meanwhile.
	retryLimit = time.Hour
)

// Meter records metrics about notices. Its methods must not block.
type Meter interface {
	NoticeSent()
	NoticeLost()
}

// Options holds the dependencies of a [Notifier]. All are required except Keep and Kept.
type Options struct {
	// Config returns the present configuration.
	Config    func() Config
	Log       *zap.Logger
	Transport http.RoundTripper
	Meter     Meter
	// Lost is called with a message for each dropped notice.
	Lost func(text string)
	// Keep is called whenever the queue changes, with the queue as JSON, or with nil if it is empty.
	// It saves the queue for the next process, which passes it as Kept. Without Keep, queued notices
	// are lost when [Notifier.Run] ends.
	Keep func(json.RawMessage)
	Kept json.RawMessage
}

// Notifier sends notices in their order, each at least once unless it is counted as lost. It
// is safe for concurrent use.
type Notifier struct {
	options   Options
	client    *http.Client
	added     chan struct{}          // cap 1
	lastError atomic.Pointer[string] // why the latest attempt failed; nil if it succeeded

	mu      sync.Mutex
	queue   []waiting // guarded by mu; only Run changes or removes the first
	unsaved bool      // guarded by mu; the queue has changed since it was last passed to Keep
	saving  bool      // guarded by mu; a goroutine is handing the queue to Keep
}

// waiting is a notice that the receiver has not accepted yet.
type waiting struct {
	Notice
	// NotBefore is when the receiver's Retry-After ends.
	NotBefore time.Time `json:"notBefore,omitzero"`
}

// New returns a notifier that sends nothing before [Notifier.Run].
func New(o Options) *Notifier {
	n := &Notifier{options: o, added: make(chan struct{}, 1), client: &http.Client{
		Transport: o.Transport, Timeout: postTimeout,
		// Do not follow redirects: their target has not been validated.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if len(o.Kept) > 0 {
		if err := json.Unmarshal(o.Kept, &n.queue); err != nil {
			n.queue = nil
			n.drop(&Notice{Event: "saved"}, fmt.Errorf("stateFile: %w", err))
		}
	}
	return n
}

var (
	errFull     = errors.New("too many notices wait for it")
	errStopped  = errors.New("kuberelay stops, and has no stateFile to keep the notice in")
	errDisabled = errors.New("the configuration no longer has a webhook")
)

// Send queues a notice. It does not wait for the receiver.
func (n *Notifier) Send(notice Notice) {
	if !n.options.Config().Enabled() {
		return
	}
	room := false
	n.updateQueue(func(queue []waiting) []waiting {
		capacity := maxQueued
		if notice.Event == Granted {
			capacity += reservedForGranted
		}
		room = len(queue) < capacity
		if room {
			return append(queue, waiting{Notice: notice})
		}
		return queue
	})
	if !room {
		n.drop(&notice, errFull)
	}
	select {
	case n.added <- struct{}{}:
	default:
	}
}

// updateQueue edits the queue and passes the result to Keep. If another goroutine is already saving
// the queue, that goroutine saves this change too.
func (n *Notifier) updateQueue(edit func([]waiting) []waiting) {
	n.mu.Lock()
	n.queue = edit(n.queue)
	n.unsaved = true
	busy := n.saving
	n.saving = true
	n.mu.Unlock()
	for !busy {
		queue, ok := n.takeUnsaved()
		if !ok {
			return
		}
		var encoded json.RawMessage
		if len(queue) > 0 {
			encoded, _ = json.Marshal(queue) // strings and times always encode
		}
		if n.options.Keep != nil {
			n.options.Keep(encoded)
		}
	}
}

// takeUnsaved returns a copy of the queue, and whether it has changed since the last call. If it has
// not, takeUnsaved clears n.saving, and the caller must stop saving.
func (n *Notifier) takeUnsaved() (queue []waiting, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.saving = n.unsaved
	n.unsaved = false
	return slices.Clone(n.queue), n.saving
}

// Waiting returns the number of notices that the receiver has not accepted yet. It does not wait for Keep.
func (n *Notifier) Waiting() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.queue)
}

func (n *Notifier) snapshot() []waiting {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.queue)
}

// Run sends notices until ctx ends.
func (n *Notifier) Run(ctx context.Context) {
	defer n.client.CloseIdleConnections()
	for ctx.Err() == nil {
		queue := n.snapshot()
		if len(queue) == 0 {
			select {
			case <-ctx.Done():
			case <-n.added:
			}
			continue
		}
		switch err := n.deliver(ctx, &queue[0]); {
		case err == nil:
			n.options.Meter.NoticeSent()
		case ctx.Err() != nil:
			continue
		default:
			n.drop(&queue[0].Notice, err)
		}
		n.updateQueue(func(queue []waiting) []waiting { return queue[1:] })
	}
	if n.options.Keep == nil {
		for _, left := range n.snapshot() {
			n.drop(&left.Notice, errStopped)
		}
	}
}

// deliver sends the first notice in the queue, and retries until it is accepted or must be dropped.
func (n *Notifier) deliver(ctx context.Context, w *waiting) error {
	wait := min(time.Until(w.NotBefore), retryLimit) // the clock may have been set back
	giveUp := time.Now().Add(retryLimit)
	for pause := initialBackoff; ; pause = backoff.Next(pause, initialBackoff, maxBackoff) {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return ctx.Err()
		}
		err := n.post(ctx, &w.Notice)
		n.recordAttempt(err)
		refused, responded := errors.AsType[*refusal](err)
		finalRefusal := responded && refused.final()
		permanent := errors.Is(err, errDisabled) || finalRefusal
		if err == nil || permanent || ctx.Err() != nil || !time.Now().Before(giveUp) {
			return err
		}
		wait = pause
		if responded && refused.after > 0 {
			wait = max(wait, min(refused.after, retryLimit))
			n.updateQueue(func(queue []waiting) []waiting {
				queue[0].NotBefore = time.Now().Add(wait).UTC()
				return queue
			})
		}
		if pause == initialBackoff {
			n.options.Log.Warn("cannot notify the webhook; trying again",
				append(logFields(&w.Notice), zap.Duration("in", wait), zap.Error(err))...)
		}
	}
}

func (n *Notifier) recordAttempt(attempt error) {
	if attempt == nil {
		n.lastError.Store(nil)
		return
	}
	n.lastError.Store(new(attempt.Error()))
}

// Trouble returns why the latest attempt failed, or "" if it succeeded or no webhook is configured.
func (n *Notifier) Trouble() string {
	if why := n.lastError.Load(); why != nil && n.options.Config().Enabled() {
		return *why
	}
	return ""
}

func (n *Notifier) drop(notice *Notice, why error) {
	n.options.Meter.NoticeLost()
	n.options.Log.Error("a notice for the webhook is lost; see kuberelay requests",
		append(logFields(notice), zap.Error(why))...)
	n.options.Lost(fmt.Sprintf("the webhook has not got the notice %q of request %s: %v", notice.Event, notice.Request, why))
}

func logFields(n *Notice) []zap.Field {
	return []zap.Field{zap.String("event", n.Event), zap.String("request", n.Request), zap.String("client", n.Client)}
}
