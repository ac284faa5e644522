package doctor

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestTheAdviceFollowsTheFailedCheck(t *testing.T) {
	for check, want := range map[string]string{"etcd-readiness": "etcd", "kms-providers": "KMS", "informer-sync": "log"} {
		s := fakeapi.New(t, fakeapi.Options{})
		s.FailReadyz(check)
		f := first(t, examine(t, served(s, nil)), "readyz")
		if !strings.Contains(f.Do, want) || strings.Contains(f.Do, "etcd") != (want == "etcd") {
			t.Errorf("%s: %+v, want %q", check, f, want)
		}
	}
}

func TestPlainHTTPAtATLSPortIsNamed(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{Plain: true})
	s.Handle("GET /readyz", fakeapi.Text(http.StatusBadRequest, "Client sent an HTTP request to an HTTPS server.\n"))
	found := examine(t, served(s, nil))
	if f := found[len(found)-1]; f.Verdict != Failed || !strings.Contains(f.Do, "https://") {
		t.Errorf("%+v, want the examination to end with advice to use https", found)
	}
}

func TestWithoutAControlSocketABusyPortMayBeKuberelays(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, folder := brokered(t, &reviews{})
	f := first(t, folder.examine("127.0.0.1:0", l.Addr().String(), "{controlSocket: DIR/admin.sock}", "{}"), "port")
	if f.Verdict != Warning || strings.Contains(f.Do, "stop") {
		t.Errorf("%+v", f)
	}
}

func TestADiscoveredServerShowsThatACredentialIsValid(t *testing.T) {
	for uid, sameCluster := range map[string]bool{"fakeapi": true, "another": false} {
		own, folder := brokered(t, &reviews{})
		other := fakeapi.New(t, fakeapi.Options{CA: own.CA, UID: uid})
		own.SetEndpoints(own.Addr, other.Addr)
		own.Handle(whoamiPath, fakeapi.Unauthorized())
		other.Handle(whoamiPath, fakeapi.WhoAmI("broker"))
		f := first(t, folder.examine(), "identity")
		asked := len(other.Requests(whoamiPath)) > 0
		if strings.Contains(f.Do, "renew") == sameCluster || asked != sameCluster {
			t.Errorf("with the UID %s: %+v; the other server was asked: %t", uid, f, asked)
		}
	}
}

// The address may be a load balancer's, and a refused credential discovers no other.
func TestARefusalAtTheOnlyAddressMayBeOneServersFault(t *testing.T) {
	for check, path := range map[string]string{"readyz": "GET /readyz", "identity": whoamiPath} {
		s, folder := brokered(t, &reviews{})
		s.Handle(path, fakeapi.Unauthorized())
		if f := first(t, folder.examine(), check); !strings.Contains(f.Do, "compare") || !strings.Contains(f.Do, "renew") {
			t.Errorf("%+v", f)
		}
	}
}
