package forward_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// anonymous stands for a configured credential, but has leases that may be sent over plain HTTP.
type anonymous struct {
	testdaemon.Anonymous
	credential *auth.Credential
}

func (a anonymous) Unwrap() *auth.Credential { return a.credential }

// withCredential gives all clients one configured credential, and returns a func that lists who refuses it.
func withCredential(c *compared) (refusing func() string) {
	credential := new(auth.Credential)
	c.with = anonymous{credential: credential}
	return func() string {
		_, ids := c.Cluster.Dispute(credential)
		return strings.ReplaceAll(strings.Join(ids, ""), ":80", "")
	}
}

func TestClientsLeaveAServerThatRefusesTheirCredential(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		refusing := withCredential(c)
		c.fail("a", fakeapi.Unauthorized())
		c.want("ann", createMap, "abb200 b200") // b is asked first
		c.want("bob", getSecret, "b200")
		if refusing() != "a" || len(c.moves) != 2 {
			t.Errorf("refused by %q, with the moves %+v", refusing(), c.moves)
		}
		c.wantNamed("", "")

		c.fail("a", nil)
		<-time.After(30 * time.Second)
		if c.send("ann", getSecret); refusing() != "" {
			t.Errorf("still refused by %q after the repair", refusing())
		}
		c.wantAt("carol", "a")
	})
}

func TestOtherServersAreAskedAboutACredentialEvery30Seconds(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		refusing := withCredential(c)
		c.fail("ab", fakeapi.Unauthorized())
		c.want("ann", getSecret, "ab401 a401")
		c.fail("b", nil)
		<-time.After(29 * time.Second)
		c.want("bob", getSecret, "a401")
		<-time.After(time.Second)
		for range 2 {
			if code, err := c.Authenticate(t.Context(), c.with); code != http.StatusOK || refusing() != "a" {
				t.Errorf("the check got %d %v, and %q refuse", code, err, refusing())
			}
		}
		c.fail("b", fakeapi.Unauthorized()) // the credential has expired
		if code, err := c.Authenticate(t.Context(), c.with); code != http.StatusUnauthorized || refusing() != "" {
			t.Errorf("the check got %d %v, and the servers disagree: %q", code, err, refusing())
		}
	})
}

func TestAServerThatGaveNoVerdictOnACredentialIsTried(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		withCredential(c)
		c.fail("a", fakeapi.Unauthorized())
		c.fail("b", fakeapi.Delay(3*time.Second, fakeapi.Text(http.StatusOK, "ok")))
		c.want("ann", getSecret, "abb200 ab200")
	})
}

func TestAWebhooks401IsNotAboutTheCredential(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		withCredential(c)
		c.fail("a", fakeapi.Status(http.StatusUnauthorized, "Unauthorized", `admission webhook "a" denied the request`, 0))
		c.want("ann", createMap, "a401 a401")
	})
}

func TestACredentialIsCheckedAgainAfterAPanic(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		refusing := withCredential(c)
		c.fail("a", fakeapi.Unauthorized())
		c.want("ann", getSecret, "abb200")
		c.fail("a", nil)
		<-time.After(30 * time.Second)
		plant.At(t, "check of a disputed credential")
		c.want("ann", getSecret, "b200")
		if c.send("ann", getSecret); refusing() != "" {
			t.Errorf("still refused by %q", refusing())
		}
	})
}

func TestTheStatusSaysThatServersDisagreeAboutACredential(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 2)
		get := func() {
			if got := r.Do("GET", testdaemon.Pods, "", "Authorization", "Bearer "+testdaemon.AliceToken); got.Code != http.StatusOK {
				t.Fatalf("got %+v", got)
			}
		}
		get()
		first := r.Servers[len(r.Servers[1].Requests("GET "+testdaemon.Pods))]
		first.RequireToken(testdaemon.Token)
		get()
		testdaemon.AwaitStatus(t, r.Daemon, "the disagreement", func(s admin.Status) bool {
			c := s.Credentials[0]
			return !c.Refused && strings.Contains(c.Error, "disagree") && strings.Contains(c.Error, "but not by "+first.Addr)
		})
		if err := r.Daemon.Ready(); err != nil {
			t.Error(err)
		}
	})
}
