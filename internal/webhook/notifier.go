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

	"github.com/kuberelay/kuberelay/internal/backoff"
)

const (
	// queued is how many notices can wait; more are lost.
	queued = 256
	// reserved is how many more notices of active grants can wait: a client with a grant
	// that needs no approval must not be able to hide its notice behind a flood of requests.
	reserved = 256
	// The pause between two attempts doubles, unless the receiver asks for a longer one.
	firstPause   = 2 * time.Second
	longestPause = time.Minute
	// retryLimit is for how long one notice is tried, while the later ones wait.
	retryLimit = time.Hour
)

// Meter counts what becomes of notices. Its methods must not block.
type Meter interface {
	NoticeSent()
	NoticeLost()
	NoticesWaiting(int)
}

// Options are what a [Notifier] is connected to. All are required but Keep and Kept.
type Options struct {
	// Config returns the present configuration.
	Config    func() Config
	Log       *zap.Logger
	Transport http.RoundTripper
	Meter     Meter
	// Lost gets a sentence about each notice that is given up.
	Lost func(text string)
	// Keep gets the notices that wait, as JSON, whenever they change; nil if none does. It
	// saves them for the next process, which gets them as Kept. Without Keep, they are lost when
	// [Notifier.Run] ends.
	Keep func(json.RawMessage)
	Kept json.RawMessage
}

// Notifier sends notices in their order, each at least once unless it is counted as lost. It
// is safe for concurrent use.
type Notifier struct {
	options Options
	client  *http.Client
	added   chan struct{}          // cap 1
	trouble atomic.Pointer[string] // why the latest attempt failed; nil: it did not

	mu      sync.Mutex
	queue   []waiting // guarded by mu; only Run changes or removes the first
	unkept  bool      // guarded by mu; Keep has not seen the queue as it is
	keeping bool      // guarded by mu; a goroutine is handing the queue to Keep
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
		// Another address has not been checked.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if len(o.Kept) > 0 {
		if err := json.Unmarshal(o.Kept, &n.queue); err != nil {
			n.queue = nil
			n.lose(&Notice{Event: "saved"}, fmt.Errorf("stateFile: %w", err))
		}
	}
	o.Meter.NoticesWaiting(len(n.queue))
	return n
}

var (
	errFull    = errors.New("too many notices wait for it")
	errStopped = errors.New("kuberelay stops, and has no stateFile to keep the notice in")
	errOff     = errors.New("the configuration no longer has a webhook")
)

// Send has a notice sent soon. It does not wait for the receiver.
func (n *Notifier) Send(notice Notice) {
	if !n.options.Config().Enabled() {
		return
	}
	room := false
	n.change(func(queue []waiting) []waiting {
		if room = len(queue) < queued || notice.Event == Granted && len(queue) < queued+reserved; room {
			return append(queue, waiting{Notice: notice})
		}
		return queue
	})
	if !room {
		n.lose(&notice, errFull)
	}
	select {
	case n.added <- struct{}{}:
	default:
	}
}

// change edits the queue, and has the result kept: by this goroutine, or by one that is keeping already.
func (n *Notifier) change(edit func([]waiting) []waiting) {
	n.mu.Lock()
	n.queue, n.unkept = edit(n.queue), true
	busy := n.keeping
	n.keeping = true
	n.mu.Unlock()
	for !busy {
		queue, ok := n.takeUnkept()
		if !ok {
			return
		}
		n.options.Meter.NoticesWaiting(len(queue))
		var encoded json.RawMessage
		if len(queue) > 0 {
			encoded, _ = json.Marshal(queue) // strings and times always encode
		}
		if n.options.Keep != nil {
			n.options.Keep(encoded)
		}
	}
}

// takeUnkept returns the queue if it has changed since the last call. If not, the caller's
// turn to keep it is over.
func (n *Notifier) takeUnkept() (queue []waiting, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.keeping, n.unkept = n.unkept, false
	return slices.Clone(n.queue), n.keeping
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
			n.lose(&queue[0].Notice, err)
		}
		n.change(func(queue []waiting) []waiting { return queue[1:] })
	}
	if n.options.Keep == nil {
		for _, left := range n.snapshot() {
			n.lose(&left.Notice, errStopped)
		}
	}
}

// deliver sends the first notice of the queue until it is accepted, or has to be given up.
func (n *Notifier) deliver(ctx context.Context, w *waiting) error {
	wait := min(time.Until(w.NotBefore), retryLimit) // the clock may have been set back
	giveUp := time.Now().Add(retryLimit)
	for pause := firstPause; ; pause = backoff.Next(pause, firstPause, longestPause) {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return ctx.Err()
		}
		err := n.post(ctx, &w.Notice)
		n.note(err)
		refused, answered := errors.AsType[*refusal](err)
		if err == nil || ctx.Err() != nil || errors.Is(err, errOff) || answered && refused.final() || !time.Now().Before(giveUp) {
			return err
		}
		if wait = pause; answered && refused.after > 0 {
			wait = max(wait, min(refused.after, retryLimit))
			n.change(func(queue []waiting) []waiting {
				queue[0].NotBefore = time.Now().Add(wait).UTC()
				return queue
			})
		}
		if pause == firstPause {
			n.options.Log.Warn("cannot notify the webhook; trying again", append(about(&w.Notice), zap.Duration("in", wait), zap.Error(err))...)
		}
	}
}

func (n *Notifier) note(attempt error) {
	if attempt == nil {
		n.trouble.Store(nil)
		return
	}
	n.trouble.Store(new(attempt.Error()))
}

// Trouble says why the latest attempt has failed; "" if it has not, or there is no webhook.
func (n *Notifier) Trouble() string {
	if why := n.trouble.Load(); why != nil && n.options.Config().Enabled() {
		return *why
	}
	return ""
}

func (n *Notifier) lose(notice *Notice, why error) {
	n.options.Meter.NoticeLost()
	n.options.Log.Error("a notice for the webhook is lost; see kuberelay requests", append(about(notice), zap.Error(why))...)
	n.options.Lost(fmt.Sprintf("the webhook has not got the notice %q of request %s: %v", notice.Event, notice.Request, why))
}

func about(n *Notice) []zap.Field {
	return []zap.Field{zap.String("event", n.Event), zap.String("request", n.Request), zap.String("client", n.Client)}
}
