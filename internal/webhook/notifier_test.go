package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// scripted answers with "CODE" or "CODE RETRY-AFTER", or fails for "away". The last answer repeats.
type scripted struct {
	answers []string
	began   time.Time

	mu       sync.Mutex
	attempts []string // guarded by mu: "REQUEST at TIME"
}

func script(answers ...string) *scripted { return &scripted{answers: answers, began: time.Now()} }

func (s *scripted) RoundTrip(r *http.Request) (*http.Response, error) {
	var n Notice
	if err := json.NewDecoder(r.Body).Decode(&n); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	code, after, _ := strings.Cut(s.answers[min(len(s.attempts), len(s.answers)-1)], " ")
	s.attempts = append(s.attempts, fmt.Sprint(n.Request, " at ", time.Since(s.began)))
	answer := &http.Response{Body: http.NoBody, Header: http.Header{"Retry-After": {after}, "Location": {"https://elsewhere"}}, Request: r}
	if _, err := fmt.Sscan(code, &answer.StatusCode); err != nil {
		return nil, io.EOF
	}
	return answer, nil
}

func (s *scripted) got() []string {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.attempts)
}

type meter struct{ sent, lost atomic.Int64 }

func (m *meter) NoticeSent() { m.sent.Add(1) }
func (m *meter) NoticeLost() { m.lost.Add(1) }

func counts(n *Notifier) string {
	m := n.options.Meter.(*meter)
	return fmt.Sprintf("%d lost, %d sent, %d wait", m.lost.Load(), m.sent.Load(), n.Waiting())
}

func TestWhenANoticeIsSentAgain(t *testing.T) {
	for name, c := range map[string]struct {
		answers []string
		at      string
		lost    string // why; "": it is sent
	}{
		"the receiver is back":         {[]string{"away", "503", "408", "429", "200"}, "0s 2s 6s 14s 30s", ""},
		"Retry-After in seconds":       {[]string{"429 10", "503 90", "200"}, "0s 10s 1m40s", ""},
		"Retry-After as a date":        {[]string{"429 Sat, 01 Jan 2000 00:05:00 GMT", "200"}, "0s 5m0s", ""},
		"Retry-After that is too long": {[]string{"429 99999999999999999999", "200"}, "0s 1h0m0s", ""},
		"Retry-After that is nonsense": {[]string{"429 soon", "429 0", "429 -5", "200"}, "0s 2s 6s 14s", ""},
		"the address is gone":          {[]string{"404"}, "0s", "chat.example.org responds with status 404"},
		"it leads elsewhere":           {[]string{"307"}, "0s", "chat.example.org responds with status 307"},
		"the receiver stays away":      {[]string{"503 3599", "away"}, "0s 59m59s 1h0m3s", "chat.example.org: EOF"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				to := script(c.answers...)
				n, logs := run(t, to)
				n.Send(Notice{Event: Ended})
				time.Sleep(3 * retryLimit)
				if got := strings.TrimSpace(strings.ReplaceAll(strings.Join(to.got(), ""), " at", "")); got != c.at {
					t.Errorf("attempts at %s, want %s", got, c.at)
				}
				want, lost := "0 lost, 1 sent, 0 wait", ""
				if c.lost != "" {
					want = "1 lost, 0 sent, 0 wait"
				}
				for _, e := range logs.FilterMessageSnippet("is lost").All() {
					lost += e.ContextMap()["error"].(string)
				}
				if got := counts(n); got != want || lost != c.lost || n.Trouble() != c.lost || strings.Contains(fmt.Sprint(logs.All()), "canary") {
					t.Errorf("%s because of %q, want %s because of %q; logged %v", got, lost, want, c.lost, logs.All())
				}
			})
		})
	}
}

// TestNoticesSurviveARestart, with their order and with the receiver's Retry-After.
func TestNoticesSurviveARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := script("429 60", "200")
		var kept json.RawMessage
		start := func(ctx context.Context) *Notifier {
			o, _ := options(to)
			o.Kept, o.Keep = kept, func(state json.RawMessage) { kept = state }
			n := New(o)
			go n.Run(ctx)
			return n
		}
		ctx, stop := context.WithCancel(t.Context())
		first := start(ctx)
		first.Send(Notice{Request: "a"})
		first.Send(Notice{Request: "b"})
		time.Sleep(time.Second)
		stop()
		synctest.Wait()
		if got := counts(first); got != "0 lost, 0 sent, 2 wait" {
			t.Errorf("before the restart: %s", got)
		}
		start(t.Context())
		time.Sleep(time.Hour)
		if got, want := to.got(), []string{"a at 0s", "a at 1m0s", "b at 1m0s"}; !slices.Equal(got, want) || kept != nil {
			t.Errorf("attempts %q, want %q; still kept: %s", got, want, kept)
		}
	})
}

func TestEveryLostNoticeIsCounted(t *testing.T) {
	for name, c := range map[string]struct {
		kept   string
		do     func(n *Notifier, config *Config, stop func())
		counts string
		why    string
	}{
		"too many wait, and more of grants in effect": {"", func(n *Notifier, _ *Config, _ func()) {
			for range maxQueued + 3 {
				n.Send(Notice{})
			}
			for range reservedForGranted + 1 {
				n.Send(Notice{Event: Granted})
			}
		}, fmt.Sprintf("4 lost, 0 sent, %d wait", maxQueued+reservedForGranted), "too many notices wait"},
		"a stop without a state file": {"", func(n *Notifier, _ *Config, stop func()) {
			n.Send(Notice{})
			stop()
		}, "1 lost, 0 sent, 1 wait", "has no stateFile"},
		"a reload removes the webhook": {"", func(n *Notifier, config *Config, _ func()) {
			n.Send(Notice{})
			*config = Config{}
			n.Send(Notice{})
		}, "1 lost, 0 sent, 0 wait", "no longer has a webhook"},
		"the saved ones cannot be read": {`{}`, func(*Notifier, *Config, func()) {}, "1 lost, 0 sent, 0 wait", "stateFile: json"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o, _ := options(script("away"))
				config, reported := o.Config(), ""
				o.Config, o.Kept, o.Lost = func() Config { return config }, json.RawMessage(c.kept), func(text string) { reported = text }
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				n := New(o)
				c.do(n, &config, stop)
				go n.Run(ctx)
				synctest.Wait()
				if got := counts(n); got != c.counts || !strings.Contains(reported, c.why) {
					t.Errorf("%s: %q; want %s: %q", got, reported, c.counts, c.why)
				}
			})
		})
	}
}
