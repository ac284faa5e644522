package hosts

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

func TestParseURL(t *testing.T) {
	for text, want := range map[string]string{
		"https://A.example.org:8443/": "https://a.example.org:8443",
		"https://[::1]":               "https://[::1]",
		"http://a":                    "does not begin with https://",
		"a:8443":                      "does not begin with https://",
		"https://u:canary@a":          "has a user",
		"https://u:canary%@a":         "is not a URL",
		"https://a/clusters/prod":     "has a path",
		"https://a?x":                 "has a path",
		"https://:8443":               "has no host",
		"https://0.0.0.0":             "has no host",
		"https://*.example.org":       "has no host",
		"https://a<b>c":               "has no host",
		"https://a:0":                 "has no valid port",
		"https://a:":                  "has no valid port",
		"https://a:65536":             "has no valid port",
	} {
		u, err := ParseURL(text)
		got := fmt.Sprint(err)
		if err == nil {
			got = u.String()
		}
		if !strings.HasPrefix(got, want) || strings.Contains(got, "canary") {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func FuzzReport(f *testing.F) {
	f.Add(reportKind + `"hosts":[{"name":"a","url":"https://a:1"},{"url":"https://[::1]/"}],"cluster":"prod"}`)
	f.Fuzz(func(t *testing.T, body string) {
		IsRevocation(http.StatusUnauthorized, []byte(body))
		s := NewService(nil, []byte(body))
		s.SetReport("a:1", ParseReport([]byte(body)))
		s.Follow(nil, time.Now())
		for _, m := range s.Members() {
			if m.URL.Scheme != "https" || !Plain(m.ID) && len(m.ID) < 253 {
				t.Errorf("member %q of %s", m.ID, m.URL)
			}
		}
	})
}

func TestTheExtensionSurvivesTheFile(t *testing.T) {
	cluster := &api.Cluster{Server: "https://a"}
	ToKubeconfig(cluster, []string{"https://b", "http://c", "https://a", "https://B/"})
	text, err := clientcmd.Write(api.Config{Clusters: map[string]*api.Cluster{"c": cluster}})
	if err != nil {
		t.Fatal(err)
	}
	k, err := clientcmd.Load(text)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := FromKubeconfig(k.Clusters["c"]); err != nil || !cmp.Equal(got, []string{"https://a", "https://b"}) {
		t.Errorf("%v, %v from\n%s", got, err, text)
	}
	for raw, want := range map[string]string{`{"urls":"a"}`: "want urls, a list", `{"urls":["https://a","http://b"]}`: "urls[1] does not begin"} {
		cluster.Extensions[Extension] = &runtime.Unknown{Raw: []byte(raw)}
		if _, err := FromKubeconfig(cluster); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", raw, err, want)
		}
	}
	ToKubeconfig(cluster, nil)
	if got, err := FromKubeconfig(cluster); got != nil || err != nil {
		t.Errorf("after its removal: %v, %v", got, err)
	}
}

func TestReport(t *testing.T) {
	body, err := json.Marshal(Report{Cluster: "prod", Problem: CutOff})
	if r := ParseReport(body); err != nil || r == nil || r.Cluster != "prod" || r.Problem.Describe() != "the host cannot reach the cluster" {
		t.Errorf("%s: %+v, %v", body, r, err)
	}
	if got := Problem("\x1b[2J").Describe(); got != "the host is not ready" {
		t.Errorf("a later release's problem: %q", got)
	}
	for _, body := range []string{"ok", `{"hosts":[]}`, reportKind, reportKind + `"uid":"\u001b"}`} {
		if r := ParseReport([]byte(body)); r != nil {
			t.Errorf("%s is the report %+v", body, r)
		}
	}
}

func TestOnlyAKnownHostRevokesByACause(t *testing.T) {
	var u Upstreams
	u.Accepted("host", time.Now(), true)
	cause := []byte(`{"message":"admission webhook \"w\" denied the request: ` + RevokedMessage + `","details":{"causes":[{"reason":"revoked"}]}}`)
	if !u.IsRevocation("host", http.StatusUnauthorized, cause) || u.IsRevocation("other", http.StatusUnauthorized, cause) {
		t.Error("want the cause to count from the host alone")
	}
	if !u.IsRevocation("other", http.StatusUnauthorized, []byte(`{"message":"`+RevokedMessage+`"}`)) {
		t.Error("the exact message does not count from an upstream that is not known to be a host")
	}
}

func TestIsRevocation(t *testing.T) {
	for body, want := range map[string]bool{
		`{"message":"` + RevokedMessage + `"}`:                      true,
		`{"details":{"causes":[{"reason":"revoked"}]}}`:             true,
		`{"details":{"causes":[{"reason":"revoked_certificate"}]}}`: true,
		`{"details":{"causes":[{"reason":"expired"}]}}`:             false,
		`Unauthorized`: false,
	} {
		if IsRevocation(http.StatusUnauthorized, []byte(body)) != want || IsRevocation(http.StatusForbidden, []byte(body)) {
			t.Errorf("%s: want %v, and only with 401", body, want)
		}
	}
}

func TestAttempt(t *testing.T) {
	for _, a := range []Attempt{
		{FailsOver: true}, {FailsOver: true, Again: true}, {FailsOver: true, Others: true, Stream: Stream{}.Next()}, {true, true, true, Stream{1 << 63, 12}.Next()},
	} {
		if got := AttemptOf(http.Header{AttemptHeader: {a.String()}}); got != a {
			t.Errorf("%q is %+v, want %+v", a, got, a)
		}
	}
	if got := AttemptOf(nil); got != (Attempt{}) {
		t.Errorf("no field is %+v", got)
	}
}

func TestNotice(t *testing.T) {
	for name, c := range map[string]struct{ probed, grace, want time.Duration }{
		"a client probes":         {time.Second, time.Minute, noticeTime},
		"the grace time is short": {time.Second, 2 * time.Second, time.Second},
		"the last client is gone": {time.Minute, time.Minute, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var n Notice
			n.Probed()
			time.Sleep(c.probed)
			ctx, cancel := context.WithTimeout(t.Context(), c.grace)
			defer cancel()
			began := time.Now()
			if n.Wait(ctx); time.Since(began) != c.want {
				t.Errorf("%s: waited %v, want %v", name, time.Since(began), c.want)
			}
		})
	}
}

func TestARevocationHoldsUntilItsHostAcceptsOrIsLongSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u Upstreams
		want := func(when, revoker string) {
			t.Helper()
			if got := u.Revoker(); got != revoker {
				t.Errorf("%s: revoked by %q, want %q", when, got, revoker)
			}
			time.Sleep(time.Second)
		}
		early := time.Now()
		u.Accepted("a", early, true)
		want("at first", "")
		u.Revoked("a")
		want("revoked", "a")
		u.Accepted("a", early, true)
		u.Accepted("b", time.Now(), false)
		want("after an earlier probe, and one of another host", "a")
		if !u.Is("a") || u.Is("b") || !u.Any() {
			t.Error("only a is a host")
		}
		u.Accepted("a", time.Now(), true)
		want("lifted", "")
		u.Revoked("a")
		u.Forget("a")
		want("its host is gone", "a")
		time.Sleep(revokedFor)
		want("its host is long gone", "")
		u.Revoked("b")
		u.Reset()
		want("another cluster", "")
		if (*Upstreams)(nil).Revoked("a"); (*Upstreams)(nil).Any() || u.Any() {
			t.Error("there are hosts")
		}
	})
}

func listing(problem Problem, names ...string) *Report {
	r := &Report{Problem: problem}
	for _, name := range names {
		r.Hosts = append(r.Hosts, Host{name, "https://" + name})
	}
	return r
}

func TestFollow(t *testing.T) {
	down := Standing{Down: true}
	for name, c := range map[string]struct {
		a, b *Report
		is   Standing // of b, which was remembered
		want string
	}{
		"hosts that do not see each other are all taken":  {listing("", "a"), listing("", "b", "c"), Standing{}, "a b c seed"},
		"a host that is silent and unlisted stays":        {listing("", "a"), nil, Standing{Down: true, Away: true}, "a b seed"},
		"a host that is unusable and unlisted goes":       {listing("", "a"), nil, down, "a seed"},
		"but not before its last request":                 {listing("", "a"), nil, Standing{Down: true, Busy: true}, "a b seed"},
		"a host that is down and listed stays":            {listing("", "a", "b"), nil, down, "a b seed"},
		"a host of an earlier release stays":              {listing("", "a"), nil, Standing{}, "a b seed"},
		"without a network all stay":                      {nil, nil, down, "b seed"},
		"a host that has not met its peers removes none":  {listing(Starting, "a"), nil, down, "a b seed"},
		"a stopping host stays while it answers":          {listing("", "a"), listing(Stopping, "a"), Standing{}, "a b seed"},
		"a host that no longer advertises itself goes":    {nil, listing("", "a"), Standing{}, "a seed"},
		"and gets no new requests while it has some left": {nil, listing("", "a"), Standing{Busy: true}, "a b(leaving) seed"},
	} {
		s := NewService([]string{"https://seed"}, []byte(`{"urls":["https://b","http://insecure"]}`))
		s.SetReport("a:443", c.a)
		s.SetReport("b:443", c.b)
		changed := s.Follow(map[string]Standing{"b:443": c.is, "seed:443": down}, time.Now())
		var got []string
		for _, m := range s.Members() {
			got = append(got, m.URL.Host+map[bool]string{true: "(leaving)"}[m.Leaving])
		}
		if strings.Join(got, " ") != c.want || changed != (c.want != "b seed") {
			t.Errorf("%s: %v, changed: %v; want %s", name, got, changed, c.want)
		}
	}
}

func TestAServiceIsBoundedAndRemembered(t *testing.T) {
	s := NewService(nil, []byte("damaged"))
	for _, from := range []string{"x", "y"} {
		var names []string
		for i := range 2 * Max {
			names = append(names, fmt.Sprint(from, i))
		}
		s.SetReport(from, listing("", names...))
		s.Follow(nil, time.Now())
	}
	if first, own := s.Cluster("first:8443", "first", false), s.Cluster("own:8443", "own", true); first != "first" || own != "own" {
		t.Errorf("the cluster is %s, then %s", first, own)
	}
	next := NewService(nil, s.Memory())
	if n, cluster := len(next.Members()), next.Cluster("another:8443", "another", false); len(s.learned) != Max || n != Max || cluster != "own" {
		t.Errorf("%d hosts; after a restart %d of the cluster %s", len(s.learned), n, cluster)
	}
}
