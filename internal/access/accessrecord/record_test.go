package accessrecord_test

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// record is a whole record. Its event is that of the first part.
type record struct {
	auditv1.Event
	Scope, Cause string
	Skipped      int
	items        []string
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventsIn also checks that each line is a short and valid event.
func eventsIn(t testing.TB, path string) (all []auditv1.Event) {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, "\n") {
			break // it is being written
		}
		var e auditv1.Event
		d := json.NewDecoder(strings.NewReader(line))
		d.DisallowUnknownFields()
		if err := d.Decode(&e); err != nil || len(line) >= 16<<10 {
			t.Fatalf("a line of %d bytes: %v: %.300s", len(line), err, line)
		}
		all = append(all, e)
	}
	return all
}

func recordsIn(t testing.TB, path string) (all []record) {
	t.Helper()
	var r record
	var text string
	for _, e := range eventsIn(t, path) {
		if e.Verb != "access" {
			continue
		}
		var part struct {
			Part, Parts int
			Items       []json.RawMessage
		}
		check(t, json.Unmarshal(e.RequestObject.Raw, &part))
		if part.Part == 1 {
			r = record{}
			check(t, json.Unmarshal(e.RequestObject.Raw, &r))
			r.Event = e
		}
		for _, item := range part.Items {
			var fragment struct{ Text string }
			check(t, json.Unmarshal(item, &fragment))
			text += fragment.Text
			if fragment.Text == "" {
				r.items = append(r.items, string(item))
			} else if whole, ends := strings.CutSuffix(text, "\n"); ends {
				r.items = append(r.items, whole)
				text = ""
			}
		}
		if part.Part == part.Parts {
			all = append(all, r)
		}
	}
	return all
}

func (r record) has(text string) bool {
	return slices.ContainsFunc(r.items, func(item string) bool { return strings.Contains(item, text) })
}

// await returns the nth record of the log in use.
func await(r *testdaemon.Shared, n int, scope, cause string) record {
	r.T.Helper()
	var all []record
	r.Await(fmt.Sprintf("record %d", n), func() bool {
		if _, err := os.Stat(r.Path("audit")); err == nil {
			all = recordsIn(r.T, r.Path("audit"))
		}
		return len(all) >= n
	})
	got := all[n-1]
	if got.Scope != scope || got.Cause != cause {
		r.T.Fatalf("record %d has the scope %s and the cause %s, want %s and %s", n, got.Scope, got.Cause, scope, cause)
	}
	return got
}

func unchanged(*config.Configuration) {}

func withoutBob(cfg *config.Configuration) { cfg.Clients = slices.Delete(cfg.Clients, 1, 2) }

func TestAStartRecordsWhatDecidesAccessAndNoSecret(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: "plugin", Exec: &auth.ExecConfig{
			Command: testenv.Executable(), Args: []string{"--password=canary"}, Env: map[string]string{"KEY": "canary"},
		}})
		bob := testdaemon.ClientOf(cfg, "bob")
		bob.Match[0].Expires = time.Date(2099, 1, 2, 3, 4, 5, 0, time.UTC)
		bob.Match = append(bob.Match, identify.Match{UnixUser: "bob\u202e"}, identify.Match{Certificate: &identify.CertificateMatch{Organization: "ops"}})
		bob.Grants[0].Impersonate.Extra = map[string][]string{"b": {"2"}, "a": {"1"}}
		bob.Grants[0].Refused = true
	})
	got := await(r, 1, "all", "start")
	hash := testdaemon.TokenMatch(testdaemon.BobToken).TokenSHA256
	for _, want := range []string{
		`{"kind":"cluster","name":"other","server":"` + r.Other.URL + `"}`,
		`{"kind":"credential","name":"plugin","exec":{"command":`,
		`{"kind":"clientCA","listener":"tls","subject":`,
		`"mode":"shared","identify":["uid"],"socketMode":"0700"`,
		`{"kind":"policy","name":"read-only","rules":[{"verbs":["get","list","watch"],"apiGroups":[""],`,
		`{"kind":"client","name":"bob","match":[{"id":"token:` + hash[:8] + `","expires":"2099-01-02T03:04:05.000000Z"},` +
			`{"id":"unixUser:bob%E2%80%AE","unixUser":"bob\u202e"},{"certificate":{"organization":"ops"}}],` +
			`"grants":[{"cluster":"test","credential":"broker","refused":true,` +
			`"impersonate":{"user":"bob","groups":["ops"],"extra":{"a":["1"],"b":["2"]}},"policy":"read-only"}]}`,
	} {
		if !got.has(want) {
			t.Errorf("the record lacks %s:\n%s", want, strings.Join(got.items, "\n"))
		}
	}
	if got.has("canary") || got.has(hash[:9]) {
		t.Errorf("the record has a secret:\n%s", strings.Join(got.items, "\n"))
	}
}

func TestOnlyAReloadThatChangesAccessIsRecorded(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Reload(unchanged)
	r.Reload(func(cfg *config.Configuration) { cfg.Clients[0].Limits.MaxInFlight = 7 })
	r.Reload(withoutBob)
	if got := await(r, 2, "all", "reload"); got.has(`"bob"`) || !got.has(`"alice"`) {
		t.Errorf("got %q", got.items)
	}
}

func TestEachNewFileGetsARecord(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string]func(path string) error{
		"renamed":   func(path string) error { return os.Rename(path, path+".1") },
		"truncated": func(path string) error { return os.Truncate(path, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1)
			r.Revoke("bob")
			await(r, 2, "decisions", "decision")
			r.Reload(unchanged) // lets the log see its size
			check(t, replace(r.Path("audit")))
			r.Reload(unchanged)
			if got := await(r, 1, "all", "new-file"); !got.has(`"alice"`) || !got.has(`{"kind":"revocation","name":"bob"`) {
				t.Errorf("got %q", got.items)
			}
		})
	}
}

func TestALogThatAReloadNamesGetsARecord(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	for i, file := range []string{r.Path("second"), "", r.Path("third")} {
		r.Reload(func(cfg *config.Configuration) { cfg.Audit.File = file })
		if file != "" {
			r.Await(fmt.Sprint("a record in log ", i), func() bool {
				return slices.ContainsFunc(recordsIn(t, file), func(r record) bool { return r.has(`"alice"`) })
			})
		}
	}
}

// hugePolicy has a rule that fits into no event.
func hugePolicy() policy.Config {
	rule := policy.Rule{Verbs: []string{"delete"}, APIGroups: []string{""}, Resources: []string{"pods"}}
	for i := range 3000 {
		rule.ResourceNames = append(rule.ResourceNames, fmt.Sprint(`ü"€\`, i))
	}
	return policy.Config{Name: "huge", Rules: []policy.Rule{rule}}
}

func TestAHugeItemIsSplitWithoutLoss(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Policies = append(cfg.Policies, hugePolicy())
	})
	items := await(r, 1, "all", "start").items
	i := slices.IndexFunc(items, func(item string) bool { return strings.Contains(item, `"huge"`) })
	var got policy.Config
	check(t, json.Unmarshal([]byte(items[i]), &got))
	if !slices.Equal(got.Rules[0].ResourceNames, hugePolicy().Rules[0].ResourceNames) {
		t.Errorf("got %.200s", items[i])
	}
}
