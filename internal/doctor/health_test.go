package doctor

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestAGatewaysRateLimitIsNoFailure(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle("GET /readyz", fakeapi.Text(http.StatusTooManyRequests, "slow down"))
	if f := first(t, examine(t, served(s, nil)), "readyz"); f.Verdict != Warning || strings.Contains(f.Do, "etcd") {
		t.Errorf("%+v", f)
	}
}

func TestOnlyAServerOfTheSameClusterIsRedundancy(t *testing.T) {
	for uid, want := range map[string]bool{"fakeapi": true, "another": false} {
		own := fakeapi.New(t, fakeapi.Options{})
		other, cluster := fakeapi.New(t, fakeapi.Options{CA: own.CA, UID: uid}), served(own, nil)
		cluster.Servers = []string{other.URL}
		found := examine(t, cluster)
		if (first(t, found, "failover").Verdict == OK) != want || strings.Contains(fmt.Sprint(found), "another cluster") == want {
			t.Errorf("with the UID %s: %+v", uid, found)
		}
		for _, r := range other.Requests("GET /api/v1/namespaces/kube-system") {
			if !strings.HasSuffix(r.Target, "?resourceVersion=0") {
				t.Errorf("%s needs etcd", r.Target)
			}
		}
	}
}

func TestACredentialThatAnotherServerAcceptsNeedsNoRenewal(t *testing.T) {
	for refusing, renew := range map[int]bool{1: false, 2: true} {
		own := fakeapi.New(t, fakeapi.Options{})
		other := fakeapi.New(t, fakeapi.Options{CA: own.CA})
		for _, s := range []*fakeapi.Server{other, own}[:refusing] {
			s.Handle("GET /readyz", fakeapi.Unauthorized())
		}
		cluster := served(own, nil)
		cluster.Servers = []string{other.URL}
		found := examine(t, cluster)
		f := first(t, found, "readyz")
		advisesRenewal := slices.ContainsFunc(found, func(f Finding) bool { return strings.Contains(f.Do, "renew") })
		if f.Verdict != Failed || advisesRenewal != renew || strings.Contains(f.Do, own.Addr) == renew {
			t.Errorf("%d of 2 servers refuse it: %+v", refusing, found)
		}
	}
}

func TestAGatewaysOwnReadyzDoesNotShowThatACredentialIsValid(t *testing.T) {
	gateway := fakeapi.New(t, fakeapi.Options{})
	other, cluster := fakeapi.New(t, fakeapi.Options{CA: gateway.CA}), served(gateway, nil)
	gateway.Handle("GET /api/v1/namespaces/kube-system", fakeapi.Unauthorized())
	other.Handle("GET /readyz", fakeapi.Unauthorized())
	cluster.Servers = []string{other.URL}
	if f := first(t, examine(t, cluster), "readyz"); f.Verdict != Failed || !strings.Contains(f.Do, "renew") {
		t.Errorf("%+v", f)
	}
}

func TestAnUnverifiedServerAlsoShowsThatACredentialIsValid(t *testing.T) {
	own := fakeapi.New(t, fakeapi.Options{})
	other, cluster := fakeapi.New(t, fakeapi.Options{CA: own.CA}), served(own, nil)
	own.Handle("*", fakeapi.Text(http.StatusOK, "{}"))
	other.Handle("*", fakeapi.Unauthorized())
	other.Handle("GET /readyz", fakeapi.Unauthorized())
	cluster.Servers = []string{other.URL}
	if f := first(t, examine(t, cluster), "readyz"); !strings.HasPrefix(f.Do, own.Addr+" accepts it") {
		t.Errorf("%+v", f)
	}
}

func TestAClientsCredentialThatAnotherServerAcceptsNeedsNoRenewal(t *testing.T) {
	own, folder := brokered(t, &reviews{})
	other := fakeapi.New(t, fakeapi.Options{CA: own.CA})
	own.Handle(whoamiPath, fakeapi.Unauthorized())
	other.Handle(whoamiPath, fakeapi.WhoAmI("broker"))
	f := first(t, folder.examine("{name: prod,", "{name: prod, servers: ["+other.URL+"],"), "identity")
	if f.Verdict != Failed || strings.Contains(f.Do, "renew") || !strings.Contains(f.Do, other.Addr) || !strings.Contains(f.Text, own.Addr) {
		t.Errorf("%+v, want both servers, and no renewal", f)
	}
}

func TestAdviceNamesSettingsOfTheConfigurationFile(t *testing.T) {
	s, folder := brokered(t, &reviews{})
	s.Handle("GET /readyz", fakeapi.Text(http.StatusNotFound, ""))
	s.Handle("GET "+slicesPath, fakeapi.Text(http.StatusOK, "{}"))
	found := folder.examine()
	for check, want := range map[string]string{"readyz": "set healthCheck.path", "discovery": "set discovery.mode"} {
		if f := first(t, found, check); !strings.Contains(f.Do, want) {
			t.Errorf("%+v, want %q", f, want)
		}
	}
}

func TestAServerThatIsReadyButFailsRequests(t *testing.T) {
	for want, response := range map[Verdict]http.Handler{Failed: fakeapi.Webhook500(), Warning: fakeapi.APF()} {
		own := fakeapi.New(t, fakeapi.Options{})
		own.Handle("GET /api/v1/namespaces/kube-system", response)
		cluster := served(own, nil)
		cluster.Servers = []string{fakeapi.New(t, fakeapi.Options{CA: own.CA}).URL}
		if f := first(t, examine(t, cluster), "requests"); f.Verdict != want || !strings.HasSuffix(f.Of, own.Addr) {
			t.Errorf("%+v, want the verdict %v for the first server", f, want)
		}
	}
}
