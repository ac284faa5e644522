package accesscontrol

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

var devToken, devTokenSum = identify.NewToken()

type noObserver struct{}

func (noObserver) Begin(*Request)               {}
func (noObserver) End(*Request)                 {}
func (noObserver) Denied(*http.Request, Denial) {}

func clusterNamed(name string) *forward.Cluster {
	c := forward.NewCluster(name, nil, new(fakecluster.Owner))
	c.Groups = apigroups.New()
	return c
}

func policyFor(t *testing.T, resources ...string) *policy.Policy {
	t.Helper()
	p, err := policy.Compile(policy.Config{Name: "p", Rules: []policy.Rule{
		{Verbs: []string{"*"}, APIGroups: []string{""}, Resources: resources},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func directoryOf(t *testing.T, tokenSum string) *identify.Directory {
	t.Helper()
	d, err := identify.NewDirectory([]identify.Client{{Name: "dev", Match: []identify.Match{{TokenSHA256: tokenSum}}}}, identify.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// devAccess returns a generation in which the client dev has one grant for the cluster prod.
func devAccess(t *testing.T, g *Grant) *Access {
	t.Helper()
	client := &Client{Name: "dev", Limiter: limit.New(limit.Config{}), Seen: new(Seen), Grants: map[string]*Grant{"prod": g}}
	return &Access{
		Directory: directoryOf(t, devTokenSum), Clients: map[string]*Client{"dev": client},
		Listeners: map[string]identify.Accepted{"main": identify.NewAccepted(identify.Methods())},
	}
}

// admitDev admits an exec session of the client dev at a shared listener.
func admitDev(t *testing.T, a *Access) (*Listener, *Request) {
	t.Helper()
	l := &Listener{Name: "main", Registry: new(Registry), Observer: noObserver{}, Shared: &SharedOptions{
		Access: new(atomic.Pointer[Access]), Cluster: "prod", Hosts: []string{"localhost"},
		Peer: func(*http.Request) *identify.Peer { return &identify.Peer{Unix: true} },
	}}
	l.Log = zap.NewNop()
	l.Shared.Access.Store(a)
	in := httptest.NewRequest(http.MethodPost, "http://localhost/api/v1/namespaces/a/pods/p/exec", nil)
	in.Header.Set("Authorization", "Bearer "+devToken)
	in.Header.Set("Connection", "Upgrade")
	in.Header.Set("Upgrade", "SPDY/3.1")
	refusal := httptest.NewRecorder()
	r := l.Admit(refusal, in)
	if r == nil {
		t.Fatalf("the request is refused: %s", refusal.Body)
	}
	return l, r
}

// reasonOf returns "" for a request that may continue.
func reasonOf(ended *flight.EndedError) flight.CloseReason {
	if ended == nil {
		return ""
	}
	return ended.Reason
}

func TestAnOpenRequestIsCheckedAgainstEachNewGeneration(t *testing.T) {
	other, err := header.NewAs(header.User{User: "other"})
	if err != nil {
		t.Fatal(err)
	}
	_, otherSum := identify.NewToken()
	for name, test := range map[string]struct {
		change func(*Access, *Grant)
		want   flight.CloseReason
	}{
		"nothing has changed":   {func(*Access, *Grant) {}, ""},
		"the client is revoked": {func(a *Access, _ *Grant) { a.Revoked.Until = map[string]time.Time{"dev": {}} }, flight.CloseRevoked},
		"the client is removed": {func(a *Access, _ *Grant) { a.Clients = nil }, flight.CloseRemoved},
		"its token is replaced": {func(a *Access, _ *Grant) { a.Directory = directoryOf(t, otherSum) }, flight.CloseRemoved},
		"its grant is removed":  {func(a *Access, _ *Grant) { a.Clients["dev"].Grants = nil }, flight.CloseRemoved},
		"the listener accepts no tokens": {
			func(a *Access, _ *Grant) { a.Listeners["main"] = identify.NewAccepted([]identify.Method{identify.UID}) }, flight.CloseRemoved,
		},
		"exec sessions are recorded":          {func(_ *Access, g *Grant) { g.Record = true }, flight.ClosePolicy},
		"the grant impersonates another user": {func(_ *Access, g *Grant) { g.As = other }, flight.ClosePolicy},
		"the policy allows less":              {func(_ *Access, g *Grant) { g.Policy = policyFor(t, "pods") }, flight.ClosePolicy},
	} {
		t.Run(name, func(t *testing.T) {
			terms := Terms{Cluster: clusterNamed("prod"), Policy: policyFor(t, "pods/exec")}
			l, r := admitDev(t, devAccess(t, &Grant{Terms: terms}))
			grant := &Grant{Terms: terms}
			next := devAccess(t, grant)
			test.change(next, grant)
			l.Shared.Access.Store(next)
			if got := reasonOf(r.Permit.Check()); got != test.want {
				t.Errorf("before an attempt: ended with %q, want %q", got, test.want)
			}
			if got := reasonOf(r.Permit.Renew()); got != test.want {
				t.Errorf("before a resumption: ended with %q, want %q", got, test.want)
			}
		})
	}
}

func TestARequestLastsNoLongerThanItsAccessRequest(t *testing.T) {
	until := time.Now().Add(time.Hour)
	grant := &Grant{Cluster: clusterNamed("prod"), Policy: policyFor(t, "pods/exec"), PolicyName: "p"}
	approved := func(g Granted) *Access {
		a := devAccess(t, nil)
		a.Clients["dev"].OnRequest = map[string][]*Grant{"prod": {grant}}
		a.Granted = map[GrantName]Granted{{"dev", "prod", "p"}: g}
		return a
	}
	_, r := admitDev(t, approved(Granted{"first", until}))
	for name, test := range map[string]struct {
		granted Granted
		now     time.Time
		ends    bool
	}{
		"it is in effect":           {Granted{"first", until}, until.Add(-time.Second), false},
		"it has expired":            {Granted{"first", until}, until, true},
		"it was ended early":        {Granted{}, until.Add(-time.Second), true},
		"a new one has replaced it": {Granted{"second", until}, until.Add(-time.Second), true},
	} {
		a := approved(test.granted)
		for _, review := range []func(*Caller, time.Time) error{a.Review, a.ReviewIdentity} {
			if err := review(r.Caller, test.now); (err != nil) != test.ends {
				t.Errorf("%s: the error is %v", name, err)
			}
		}
	}
}

func TestNoAttemptFollowsTheReplacementOfTheClientCA(t *testing.T) {
	l, r := admitDev(t, devAccess(t, &Grant{Cluster: clusterNamed("prod"), Policy: policyFor(t, "pods/exec")}))
	for stale, want := range map[bool]flight.CloseReason{false: "", true: flight.CloseRemoved} {
		l.Shared.Stale = func(*http.Request) bool { return stale }
		if got := reasonOf(r.Permit.Check()); got != want {
			t.Errorf("the CA was replaced: %t; ended with %q, want %q", stale, got, want)
		}
	}
}

// singleWatch admits a watch at a single listener, whose current generation is next.
func singleWatch(t *testing.T, c *forward.Cluster, next *Listener) *Request {
	t.Helper()
	l := &Listener{
		Name: "main", Registry: new(Registry), Observer: noObserver{}, Cluster: c, APIPrefix: "/",
		Current: func() *Listener { return next },
	}
	refusal := httptest.NewRecorder()
	r := l.Admit(refusal, httptest.NewRequest(http.MethodGet, "http://localhost/api/v1/secrets?watch=1", nil))
	if r == nil {
		t.Fatalf("the request is refused: %s", refusal.Body)
	}
	r.Observer.Begin()
	return r
}

func TestAWatchAtASingleListenerIsCheckedAgainstEachReload(t *testing.T) {
	config := filter.DefaultConfig()
	config.RejectPaths = []string{"secrets"}
	noSecrets, err := filter.New(config)
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		cluster      string
		filter       *filter.Filter
		check, renew flight.CloseReason
	}{
		"nothing has changed":   {"prod", nil, "", ""},
		"the filter rejects it": {"prod", noSecrets, flight.CloseReload, flight.CloseReload},
		// The attempt would still go to the first cluster.
		"the listener serves another cluster": {"staging", nil, "", flight.CloseReload},
	} {
		r := singleWatch(t, clusterNamed("prod"), &Listener{Cluster: clusterNamed(test.cluster), Filter: test.filter, APIPrefix: "/"})
		if got := reasonOf(r.Permit.Check()); got != test.check {
			t.Errorf("%s, before an attempt: ended with %q, want %q", name, got, test.check)
		}
		if got := reasonOf(r.Permit.Renew()); got != test.renew {
			t.Errorf("%s, before a resumption: ended with %q, want %q", name, got, test.renew)
		}
	}
}
