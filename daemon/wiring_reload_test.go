package daemon_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

func unchanged(*config.Configuration) {}

func TestAReloadAppliesRateLimits(t *testing.T) {
	withShared(t, unedited, func(_ *testing.T, r *testdaemon.Shared) {
		wantCode(r, http.StatusOK, testdaemon.AliceToken, testdaemon.Pods)
		r.Reload(func(c *config.Configuration) { testdaemon.ClientOf(c, "alice").Limits = oneRequest })
		wantCode(r, http.StatusOK, testdaemon.AliceToken, testdaemon.Pods)
		wantCode(r, http.StatusTooManyRequests, testdaemon.AliceToken, testdaemon.Pods)
	})
}

func TestAChangedFileIsLoadedWithoutASignal(t *testing.T) {
	withShared(t, unedited, func(_ *testing.T, r *testdaemon.Shared) {
		r.Loads(func() (*config.Configuration, error) {
			c := r.Base()
			testdaemon.ClientOf(c, "bob").Grants[0].Policy = "all"
			return c, nil
		})
		wantCode(r, http.StatusForbidden, testdaemon.BobToken, testdaemon.Secrets)
		r.File("kuberelay.yaml", "# edited")
		time.Sleep(5 * time.Second)
		wantCode(r, http.StatusOK, testdaemon.BobToken, testdaemon.Secrets)
	})
}

// wantToken checks with which token a read of alice's is sent now.
func wantToken(r *testdaemon.Shared, token string) {
	r.T.Helper()
	r.Do(http.MethodGet, testdaemon.Pods, "", "Authorization", "Bearer "+testdaemon.AliceToken, testdaemon.MarkHeader, token)
	if got := r.One(token).Header.Get("Authorization"); got != "Bearer "+token {
		r.T.Errorf("the API server got %q, want %q", got, token)
	}
}

func TestAReloadReadsFilesAtOnce(t *testing.T) {
	withShared(t, unedited, func(t *testing.T, r *testdaemon.Shared) {
		wantToken(r, testdaemon.BrokerToken)
		r.File("broker", testdaemon.OtherToken)
		ca := fakeapi.NewCA(t)
		cert, key := ca.ServerCertificate(t)
		r.File("tls.crt", string(cert))
		r.File("tls.key", string(key))
		r.Reload(unchanged)
		wantToken(r, testdaemon.OtherToken)
		c := tls.Client(testnet.Dial(t, r.Daemon.Addr("tls").String()), &tls.Config{RootCAs: ca.Pool(), ServerName: "localhost"})
		succeed(t, c.Handshake())
	})
}

func TestAReloadAppliesTheLogLevelRecordingsAndKeyFile(t *testing.T) {
	level := zap.NewAtomicLevelAt(zap.DebugLevel)
	withShared(t, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Recording.Directory = r.Path("sessions")
		r.Options.Level = &level
		r.Options.SigningKeyFileFor = func(c *config.Configuration) string { return r.Path(c.Log.Level + ".key") }
	}, func(t *testing.T, r *testdaemon.Shared) {
		r.Reload(func(c *config.Configuration) {
			c.Log.Level = "warn"
			c.Recording.MaxTotalBytes = 1 << 40
		})
		if got := level.Level(); got != zap.WarnLevel {
			t.Errorf("the log level is %v", got)
		}
		if got := r.Metrics()["kuberelay_recording_max_bytes"]; got != "1.099511627776e+12" {
			t.Errorf("the recordings may have %s bytes", got)
		}
		if _, err := os.Stat(r.Path("warn.key")); err != nil {
			t.Errorf("the signing key is not at its new path: %v", err)
		}
	})
}

func TestACredentialIsWatchedUntilAReloadRemovesIt(t *testing.T) {
	withShared(t, unedited, func(t *testing.T, r *testdaemon.Shared) {
		r.Reload(func(c *config.Configuration) {
			c.Credentials = append(c.Credentials, auth.CredentialConfig{Name: "kept", TokenFile: r.File("kept", "x")},
				auth.CredentialConfig{Name: "removed", TokenFile: r.File("removed", "x")})
		})
		r.Reload(func(c *config.Configuration) {
			c.Credentials = append(c.Credentials, auth.CredentialConfig{Name: "kept", TokenFile: r.Path("kept")})
		})
		time.Sleep(time.Second)
		r.File("kept", "")
		r.File("removed", "")
		time.Sleep(5 * time.Second)
		var failing []string
		for _, e := range r.Daemon.Status().Events {
			if e.Kind == admin.EventCredential {
				failing = append(failing, e.Text)
			}
		}
		if got := strings.Join(failing, ", "); got != "credential kept cannot be refreshed" {
			t.Errorf("the events are %q, want one for the kept credential", got)
		}
	})
}

// A request may have found its cluster just before a reload, and be registered only after the cluster was closed.
func TestARemovedClusterGetsNoLateRequest(t *testing.T) {
	withShared(t, unedited, func(t *testing.T, r *testdaemon.Shared) {
		late := proxy.NewHandler(proxy.Options{
			Name: "late", Registry: new(accesscontrol.Registry), Observer: testdaemon.NoObserver{}, APIPrefix: "/",
			Cluster: r.Daemon.Route("other"),
		})
		r.Reload(func(c *config.Configuration) {
			c.Clusters = c.Clusters[:1]
			alice := testdaemon.ClientOf(c, "alice")
			alice.Grants = alice.Grants[:1]
		})
		time.Sleep(time.Second)
		w := httptest.NewRecorder()
		late.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, testdaemon.Pods, nil))
		if !strings.Contains(w.Body.String(), "the cluster was removed") {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}

func TestAReloadMovesWatchesOffARemovedServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 2)
		succeed(t, r.Daemon.Drain("test", r.Servers[0].Addr, true))
		r.Servers[1].Watch(testdaemon.Pods, nil)
		watch := r.Watch(testdaemon.AliceToken)
		succeed(t, r.Daemon.Drain("test", r.Servers[0].Addr, false))
		r.Reload(func(c *config.Configuration) { c.Clusters[0].Servers = nil })
		watch.WantEnd()
	})
}

func TestAReloadUsesTheRelaysNewFiles(t *testing.T) {
	t.Parallel()
	ca, key, until := fakeapi.NewCA(t), gossip.NewKey(), time.Now().Add(2*time.Hour).Truncate(time.Second)
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Gossip = gossip.Config{BindAddress: "127.0.0.1:0", NodeName: "a", SecretKeyFiles: []string{r.File("gossip.key", key)}}
		relay := &c.Gossip.Relay
		relay.BindAddress = "127.0.0.1:0"
		relay.CertFile, relay.KeyFile, relay.CAFile = ca.RelayFiles(t, "a")
	})
	r.Reload(func(c *config.Configuration) {
		c.Gossip.Relay.CertFile, c.Gossip.Relay.KeyFile, _ = ca.RelayFiles(t, "a", pki.Until(until))
	})
	expiry, _ := strconv.ParseFloat(r.Metrics()["kuberelay_relay_certificate_expiry_timestamp_seconds"], 64)
	if got := time.Unix(int64(expiry), 0); !got.Equal(until) {
		t.Errorf("the relay's certificate expires at %v, want %v", got, until)
	}
}
