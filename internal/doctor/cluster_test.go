package doctor

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// behindIt makes the server publish an address whose certificate is from
// another authority.
func behindIt(t *testing.T, s *fakeapi.Server) {
	s.SetEndpoints(fakeapi.New(t, fakeapi.Options{}).Addr)
}

func TestAHealthyCluster(t *testing.T) {
	a := fakeapi.New(t, fakeapi.Options{})
	b := fakeapi.New(t, fakeapi.Options{CA: a.CA})
	c := fakeapi.New(t, fakeapi.Options{CA: a.CA})
	a.SetEndpoints(a.Addr, c.Addr)
	a.Handle("GET /readyz", fakeapi.Token(canary, fakeapi.Text(200, "ok")))
	cluster := served(a, nil)
	cluster.Servers = []string{b.URL, a.URL}
	want := `ok kubeconfig of cluster prod
ok credential of cluster prod
ok tcp of cluster prod, A
ok tls of cluster prod, A
ok clock of cluster prod, A
ok readyz of cluster prod, A
ok tcp of cluster prod, B
ok tls of cluster prod, B
ok clock of cluster prod, B
ok readyz of cluster prod, B
ok discovery of cluster prod
ok failover of cluster prod
ok api-groups of cluster prod
ok tcp of cluster prod, C
ok tls of cluster prod, C
ok clock of cluster prod, C
ok readyz of cluster prod, C
`
	for range 3 { // in the same order each time
		if d := gocmp.Diff(want, short(examine(t, cluster), a.Addr, "A", b.Addr, "B", c.Addr, "C")); d != "" {
			t.Error(d)
		}
	}
}

// For each problem, the finding that matters names the check and what to do.
func TestTroubleWithAServer(t *testing.T) {
	for name, tc := range map[string]struct {
		options  fakeapi.Options
		trouble  func(t *testing.T, s *fakeapi.Server)
		change   func(*rest.Config)
		check    string
		verdict  Verdict
		text, do string
		within   time.Duration // default: plenty
	}{
		"its process has ended":                         {trouble: func(_ *testing.T, s *fakeapi.Server) { s.Down() }, check: "tcp", verdict: Failed, text: "connection refused", do: "nothing listens there"},
		"no other server is named":                      {trouble: func(_ *testing.T, s *fakeapi.Server) { s.Down() }, check: "servers", verdict: Warning, text: "discovered through this one", do: "name another one: --servers=URL"},
		"it is frozen":                                  {trouble: func(_ *testing.T, s *fakeapi.Server) { s.SetFault(fakeapi.HangHandshake) }, check: "readyz", verdict: Failed, text: "raise --timeout", do: "frozen or overloaded, or something in between drops large packets (MTU)", within: 2 * time.Second},
		"its certificate is of another authority":       {trouble: certificate(fakeapi.OtherCA), check: "tls", verdict: Failed, text: "cannot be verified", do: "is it a server of this cluster?"},
		"its certificate is for another name":           {trouble: certificate(fakeapi.WrongName), check: "tls", verdict: Failed, text: "is for another name", do: "set tls-server-name"},
		"its certificate has expired":                   {trouble: certificate(fakeapi.Expired), check: "tls", verdict: Failed, text: "is not valid now", do: "renew it"},
		"it speaks no TLS":                              {options: fakeapi.Options{Plain: true}, change: func(r *rest.Config) { r.Host = "https" + strings.TrimPrefix(r.Host, "http") }, check: "tls", verdict: Failed, text: "does not speak TLS", do: "is it an API server's port"},
		"it is not ready":                               {trouble: func(_ *testing.T, s *fakeapi.Server) { s.FailReadyz("etcd") }, check: "readyz", verdict: Failed, text: "not ready (500): etcd", do: "etcd"},
		"it refuses the credential":                     {trouble: answers("GET /readyz", 401), check: "readyz", verdict: Failed, text: "refuses the credential", do: "renew the credential"},
		"it does not let the credential ask":            {trouble: answers("GET /readyz", 403), check: "readyz", verdict: Warning, text: "treated as ready (403)", do: "system:public-info-viewer"},
		"it is a gateway without readyz":                {trouble: answers("GET /readyz", 404), check: "readyz", verdict: Warning, text: "readyz not found", do: "let it serve /readyz"},
		"it does not let anonymous ask":                 {trouble: answers("GET /readyz", 401), change: func(r *rest.Config) { r.BearerToken = "" }, check: "readyz", verdict: Warning, text: "treated as ready (401)", do: "accept anonymous requests for /readyz"},
		"its clock is an hour behind":                   {trouble: clock(-time.Hour), check: "clock", verdict: Failed, text: "its clock is 59m behind this host's", do: "NTP"},
		"its clock is half a minute ahead":              {trouble: clock(30 * time.Second), check: "clock", verdict: Warning, text: "s ahead of this host's", do: "NTP"},
		"a second of difference is rounding":            {trouble: clock(-time.Second), check: "clock", verdict: OK, text: "agrees"},
		"its name is not known":                         {change: func(r *rest.Config) { r.Host = "https://none.invalid:6443" }, check: "dns", verdict: Failed, text: "none.invalid cannot be resolved", do: "resolver"},
		"its certificate is not verified":               {change: insecure, check: "kubeconfig", verdict: Warning, text: "not verified", do: "certificate-authority-data"},
		"it is reached without TLS":                     {options: fakeapi.Options{Plain: true}, change: func(r *rest.Config) { r.CAData = nil }, check: "kubeconfig", verdict: Warning, text: "is not encrypted", do: "use https"},
		"the user has no credential":                    {change: func(r *rest.Config) { r.BearerToken = "" }, check: "credential", verdict: Warning, text: "anonymous", do: "give the kubeconfig a user"},
		"API groups are forbidden":                      {trouble: answers("GET /apis", 403), check: "api-groups", verdict: Warning, text: "may not list them (403)", do: "system:discovery"},
		"API groups need a credential":                  {trouble: answers("GET /apis", 401), change: func(r *rest.Config) { r.BearerToken = "" }, check: "api-groups", verdict: Warning, text: "(401)", do: "a credential that the cluster accepts"},
		"the lookup of API groups fails":                {trouble: func(_ *testing.T, s *fakeapi.Server) { s.Handle("GET /apis", fakeapi.Hangup()) }, check: "api-groups", verdict: Warning, text: "EOF", do: "see the log of each affected API server"},
		"API groups are none":                           {trouble: answers("GET /apis", 200), check: "api-groups", verdict: Warning, text: "not a list of groups", do: "is it an API server?"},
		"endpoints are forbidden":                       {trouble: answers("GET "+slicesPath, 403), check: "failover", verdict: OK, text: "--servers, or grant it list on endpointslices"},
		"the lookup of endpoints fails":                 {trouble: answers("GET "+slicesPath, 500), check: "discovery", verdict: Warning, text: "HTTP status 500", do: "--discover-servers=false"},
		"endpoints are none":                            {trouble: answers("GET "+slicesPath, 200), check: "discovery", verdict: Warning, text: "API servers: the response is not an EndpointSliceList", do: "--discover-servers=false"},
		"the cluster names a server nobody can reach":   {trouble: func(_ *testing.T, s *fakeapi.Server) { s.SetEndpoints(s.Addr, "127.0.0.1:1") }, check: "tcp", verdict: Warning, text: "connection refused", do: "nothing listens there"},
		"the kubeconfig names a proxy":                  {trouble: behindIt, check: "discovery", verdict: OK, text: "is taken for a proxy: requests go to it, and not to the 1 API server behind it"},
		"the egress proxy is away":                      {change: via("http://user:" + canary + "@127.0.0.1:1"), check: "tcp", verdict: Failed, text: "127.0.0.1:1", do: "check the egress proxy"},
		"the client certificate is not the authority's": {change: func(r *rest.Config) { r.CertData, r.KeyData = []byte("none"), []byte("none") }, check: "kubeconfig", verdict: Failed, text: "PEM", do: "kubectl config view"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := fakeapi.New(t, tc.options)
			if tc.trouble != nil {
				tc.trouble(t, s)
			}
			cluster := served(s, tc.change)
			f := first(t, examineWithin(t, cmp.Or(tc.within, plenty), cluster), tc.check)
			if f.Verdict != tc.verdict || !strings.Contains(f.Text, tc.text) || !strings.Contains(f.Do, tc.do) {
				t.Errorf("%+v, want %s with %q and %q", f, tc.verdict, tc.text, tc.do)
			}
		})
	}
}

const slicesPath = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"

func certificate(kind fakeapi.Certificate) func(*testing.T, *fakeapi.Server) {
	return func(_ *testing.T, s *fakeapi.Server) { s.SetCertificate(kind) }
}

func answers(pattern string, code int) func(*testing.T, *fakeapi.Server) {
	return func(_ *testing.T, s *fakeapi.Server) { s.Handle(pattern, fakeapi.Text(code, "{}")) }
}

func clock(skew time.Duration) func(*testing.T, *fakeapi.Server) {
	return func(_ *testing.T, s *fakeapi.Server) {
		s.Handle("GET /readyz", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", time.Now().Add(skew).UTC().Format(http.TimeFormat))
		}))
	}
}

func insecure(r *rest.Config) {
	r.CAData = nil
	r.Insecure = true
}

func via(proxy string) func(*rest.Config) {
	return func(r *rest.Config) {
		r.Proxy = func(*http.Request) (*url.URL, error) { return url.Parse(proxy) }
	}
}

func TestAKubeconfigThatCannotBeUsed(t *testing.T) {
	broken := config.DefaultCluster("prod", config.Connection{Load: func() (*rest.Config, error) { return nil, errors.New("there is no context \"prod\"") }})
	found := examine(t, broken)
	if d := gocmp.Diff("failed kubeconfig of cluster prod\n", short(found)); d != "" {
		t.Errorf("%s, want nothing else to be examined", d)
	}
}

// A server that accepts a connection but does not speak TLS.
func TestARefusedHandshake(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte{21, 3, 3, 0, 2, 2, 42}) // an alert: bad certificate
			c.Close()
		}
	}()
	t.Cleanup(func() { l.Close(); <-done })
	cluster := served(s, func(r *rest.Config) { r.Host = "https://" + l.Addr().String() })
	if f := first(t, examine(t, cluster), "tls"); f.Verdict != Failed || !strings.Contains(f.Do, "client certificate") {
		t.Errorf("%+v, want the client certificate to be suspected", f)
	}
}

func TestACertificateThatLasts(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	d := &doctor{options: Options{Timeout: plenty}, now: func() time.Time { return time.Now().Add(-30 * 24 * time.Hour) }}
	f := &findings{of: "x"}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.CAPEM)
	c, err := (&tls.Dialer{Config: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}).DialContext(t.Context(), "tcp", s.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	state := c.(*tls.Conn).ConnectionState()
	d.certificate(f, &clusterState{endpoint: &auth.Endpoint{}}, &server{id: s.Addr}, &state)
	if f.list[0].Verdict != OK || !strings.Contains(f.list[0].Text, "expires in 3") {
		t.Errorf("%+v, want that it lasts", f.list)
	}
}

func TestAllHostsOfAServiceAreExamined(t *testing.T) {
	down := fakeapi.New(t, fakeapi.Options{})
	other := fakeapi.New(t, fakeapi.Options{CA: down.CA})
	cluster := served(down, nil)
	cluster.Connection.Hosts = func() ([]string, error) { return []string{other.URL}, nil }
	down.Down()
	got := short(examine(t, cluster), down.Addr, "A", other.Addr, "B")
	for line, want := range map[string]bool{"ok hosts of": true, "ok readyz of cluster prod, B": true, "ok api-groups": true, "servers of": false, "discovery of": false} {
		if strings.Contains(got, line) != want {
			t.Errorf("want %q: %v, in\n%s", line, want, got)
		}
	}
}

func TestAPeerWithAWrongClockOrThatWasRemovedIsAWarning(t *testing.T) {
	got := short(new(doctor).statusFindings(admin.Status{Peers: []admin.PeerStatus{{Name: "b", State: admin.PeerAlive, ClockOffsetSeconds: 600}, {Name: "c", State: admin.PeerRemoved}}}))
	if want := "ok gossip of peer b\nwarning clock of peer b\nwarning gossip of peer c\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
