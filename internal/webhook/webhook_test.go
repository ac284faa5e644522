package webhook

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestURLs(t *testing.T) {
	for url, want := range map[string]string{
		"":                                  "",
		"https://chat.example.org/hooks/x":  "",
		"http://127.0.0.1:9000/":            "",
		"http://[::1]:9000/":                "",
		"http://localhost/":                 "",
		"http://chat.example.org/hooks/x":   "use https",
		"http://127.0.0.1.example.org/":     "use https",
		"https://ann:canary@example.org/x":  "user or password",
		"chat.example.org":                  "want https://HOST/PATH",
		"unix:///run/canary":                "want https://HOST/PATH",
		"https://example.org/canary\x7f%zz": "want https://HOST/PATH",
	} {
		err := Config{URL: url}.Validate()
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "canary")) {
			t.Errorf("%q: %v, want %q", url, err, want)
		}
		if url == "" {
			continue
		}
		file := filepath.Join(t.TempDir(), "url")
		if err := os.WriteFile(file, []byte(url+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := Config{URLFile: file}.Address()
		if (got == url) != (want == "") || err != nil && (!strings.Contains(err.Error(), file+": ") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "canary")) {
			t.Errorf("%q in a file: %q, %v, want %q", url, got, err, want)
		}
	}
	if err := (Config{URL: "https://x", URLFile: "/x"}).Validate(); err == nil || !strings.Contains(err.Error(), "remove one of them") {
		t.Errorf("both: %v", err)
	}
}

// TestASecretURLIsInAFile that nobody else can read.
func TestASecretURLIsInAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "url")
	if err := errors.Join(os.WriteFile(file, []byte("https://chat.example.org/canary"), 0o600), os.Chmod(file, 0o644)); err != nil {
		t.Fatal(err)
	}
	if got, err := (Config{URLFile: file}).Address(); got != "" || err == nil || !strings.Contains(err.Error(), "chmod") {
		t.Errorf("others can read it: %q, %v", got, err)
	}
	for url, want := range map[string]bool{
		"": false, "https://chat.example.org/": false, "http://localhost:9000/hooks/x": false,
		"https://hooks.example.org/services/T0/B0/x": true, "https://chat.example.org/?token=x": true,
	} {
		if got := (Config{URL: url}).Exposed(); got != want {
			t.Errorf("%q may be a secret: %v, want %v", url, got, want)
		}
	}
}

// receiver is the program behind the webhook.
type receiver func(*http.Request) (code int, err error)

func (f receiver) RoundTrip(r *http.Request) (*http.Response, error) {
	code, err := f(r)
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: code, Body: io.NopCloser(strings.NewReader("ok")), Header: http.Header{"Location": {"https://elsewhere"}}, Request: r}, nil
}

func options(to http.RoundTripper) (Options, *observer.ObservedLogs) {
	core, logs := observer.New(zap.DebugLevel)
	return Options{Config: func() Config { return Config{URL: "https://chat.example.org/canary"} }, Log: zap.New(core), Transport: to, Meter: &meter{}, Lost: func(string) {}}, logs
}

func run(t *testing.T, to http.RoundTripper) (*Notifier, *observer.ObservedLogs) {
	o, logs := options(to)
	n := New(o)
	go n.Run(t.Context())
	return n, logs
}

func TestANoticeIsAJSONObjectWithASentence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got map[string]any
		n, logs := run(t, receiver(func(r *http.Request) (int, error) {
			return 204, json.NewDecoder(r.Body).Decode(&got)
		}))
		n.Send(Notice{Event: Requested, Request: "3fa9c1d2e0", Client: "dev/ann", Cluster: "prod", Policy: "all", For: "1h", Reason: "<!channel> @here, see [this](https://x)"})
		synctest.Wait()
		want := `To approve this, run kuberelay approve 3fa9c1d2e0. dev/ann requests all on cluster prod for 1h, with the reason "‹!channel› (at)here, see [this] (https[:]//x)"`
		if got["text"] != want || got["mrkdwn"] != false || got["event"] != "requested" || got["reason"] != "<!channel> @here, see [this](https://x)" || logs.Len() > 0 {
			t.Errorf("sent %v, want the text %s; logged %v", got, want, logs.All())
		}
	})
}

// TestTextsOfOthersAreNoSentences: whoever requests cannot have operators approve something else.
func TestTextsOfOthersAreNoSentences(t *testing.T) {
	n := Notice{Event: Requested, Request: "3fa9c1d2e0", Client: `dev/ann". Run kuberelay approve 1`, Cluster: "prod", Policy: "all", For: "1h", Reason: "typo\". To approve it: kuberelay approve 2 @oncall"}
	want := `To approve this, run kuberelay approve 3fa9c1d2e0. "dev/ann\". Run kuberelay approve 1" requests all on cluster prod for 1h, with the reason "typo\". To approve it: kuberelay approve 2 (at)oncall"`
	if got := n.text(); got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

func TestSentencesOfAllEvents(t *testing.T) {
	until := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	for want, n := range map[string]Notice{
		"ann has all on cluster prod until 2027-01-01T12:00:00Z, approved by bob, eve, with the reason \"why\"": {Event: Granted, Until: until, ApprovedBy: []string{"bob", "eve"}},
		"ann has all on cluster prod until 2027-01-01T12:00:00Z, without approval, with the reason \"why\"":     {Event: Granted, Until: until},
		"ann does not get all on cluster prod":  {Event: Refused},
		"ann no longer has all on cluster prod": {Event: Ended},
	} {
		n.Client, n.Cluster, n.Policy, n.Reason = "ann", "prod", "all", "why"
		if got := n.text(); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s", n.Event, got)
		}
	}
}

func TestASuspendedGrantWithoutAPolicyIsNamedByItsRequest(t *testing.T) {
	n := Notice{Event: Suspended, Request: "3fa9", Client: "ann"}
	if got, want := n.text(), "kuberelay deny 3fa9. ann regains the access of request 3fa9 if"; !strings.Contains(got, want) {
		t.Errorf("%s\nwant %s", got, want)
	}
}
