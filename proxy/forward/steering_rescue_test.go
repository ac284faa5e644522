package forward_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

const (
	inWeb       = "/api/v1/namespaces/web"
	getSecret   = "GET " + inWeb + "/secrets/a"
	getLog      = "GET " + inWeb + "/pods/a/log"
	listWidgets = "GET /apis/example.com/v1/namespaces/web/widgets"
	createMap   = "POST " + inWeb + "/configmaps"

	fiveRescues = "ab200 ab200 ab200 ab200 ab200"
)

func internalError(message string) http.Handler {
	return fakeapi.Status(http.StatusInternalServerError, "InternalError", message, 0)
}

var (
	noKey      = internalError("Internal error occurred: no matching key was found for the provided AES transformer")
	noWebhook  = fakeapi.Webhook500()
	failedList = fakeapi.Status(http.StatusTooManyRequests, "TooManyRequests",
		"storage is (re)initializing: failed to list *core.Secret: unable to transform key", 1)
)

func TestRescueAndSteeringAfterAnErrorAtOneServer(t *testing.T) {
	const (
		rescued, steered, ignored = "ab200 ab200", "a500 b200", "a500 a500"
		watch, exec               = "GET " + inWeb + "/secrets?watch=true", "POST " + inWeb + "/pods/a/exec"
		streamingList             = "?watch=true&sendInitialEvents=true&allowWatchBookmarks=true"
		metrics                   = "GET /apis/metrics.k8s.io/v1beta1"
	)
	late := func(d time.Duration) http.Handler { return fakeapi.Delay(d, fakeapi.Text(200, "ok")) }
	for name, c := range map[string]struct {
		request string
		a, b    http.Handler
		want    string
	}{
		"a get":                    {getSecret, noKey, nil, rescued},
		"a list from the cache":    {"GET /api/v1/pods?resourceVersion=0", fakeapi.Text(503, "no"), nil, rescued},
		"a custom resource":        {listWidgets, internalError("conversion webhook for Widget failed"), nil, rescued},
		"discovery":                {"GET /apis", noKey, nil, rescued},
		"a log":                    {getLog, fakeapi.Kubelet500(), nil, rescued},
		"the start of a watch":     {watch, noKey, nil, rescued},
		"an unreachable extension": {metrics + "/nodes", fakeapi.Text(503, "error trying to reach service"), nil, rescued},
		"a KMS plugin":             {getSecret, internalError("failed to decrypt DEK, error: rpc error: code = Unavailable"), nil, rescued},
		"an error after 2 s":       {getSecret, fakeapi.Delay(2*time.Second, noKey), nil, rescued},
		"a rescue within 2 s":      {getSecret, noKey, late(1999 * time.Millisecond), rescued},

		"a later rescue":                {getSecret, noKey, late(2001 * time.Millisecond), "ab500 b200"},
		"a 404 of the other server":     {getSecret, noKey, fakeapi.Text(404, "no"), "ab500 b404 b404"},
		"a timeout of the other server": {getSecret, noKey, fakeapi.Timeout504(), "ab500 b504 ab500"},
		"a slower error":                {getSecret, fakeapi.Delay(2001*time.Millisecond, noKey), nil, steered},
		"an error with Retry-After":     {getSecret, fakeapi.Status(500, "InternalError", "later", 1), nil, steered},
		"a watch cache that is broken":  {watch, failedList, nil, "a429 b200"},
		"a write without its webhook":   {createMap, noWebhook, nil, steered},
		"a write without its key":       {"PATCH " + inWeb + "/secrets/a", noKey, nil, steered},
		"an exec without its kubelet":   {exec, internalError("error dialing backend: no route to host"), nil, steered},
		"another error of a write":      {createMap, fakeapi.Text(502, "no"), nil, "a502 b200"},
		"another error of an exec":      {exec, internalError("Authorization error"), nil, steered},
		"a KMS v1 plugin":               {createMap, internalError("Internal error occurred: rpc error: code = Unavailable"), nil, steered},

		"a streaming list whose cache starts": {"GET /api/v1/pods" + streamingList, fakeapi.Initializing429(), nil, strings.Repeat("ab200 ", 6) + "ab200"},
		"the same at both servers":            {"GET /api/v1/pods" + streamingList, fakeapi.Initializing429(), fakeapi.Initializing429(), "ab429 ab429"},
		"the same beside a starting server":   {"GET /api/v1/pods" + streamingList, fakeapi.Initializing429(), fakeapi.Text(403, "no"), "ab429 ab429"},
		"the same for a new CRD":              {listWidgets + streamingList, fakeapi.Initializing429(), nil, "a429 a429"},

		"an invalid apply":           {"PATCH " + inWeb + "/secrets/a", internalError("failed to create typed patch object (a): .dta"), nil, ignored},
		"a write's error of etcd":    {createMap, internalError("etcdserver: request timed out"), nil, ignored},
		"a write's timeout":          {createMap, fakeapi.Timeout504(), nil, "a504 a504"},
		"an error of etcd":           {getSecret, internalError("etcdserver: leader changed"), nil, ignored},
		"the client's own timeout":   {getSecret + "?timeout=1s", fakeapi.Delay(time.Second, internalError("deadline exceeded")), nil, ignored},
		"a lost etcd":                {getSecret, internalError("rpc error: code = Unavailable desc = EOF"), nil, ignored},
		"a proxy subresource":        {"GET " + inWeb + "/services/a/proxy/", noKey, nil, ignored},
		"a write to one":             {"POST " + inWeb + "/pods/a/proxy/", noWebhook, nil, ignored},
		"one below a gateway's path": {"GET /k8s/clusters/c" + inWeb + "/pods/a/proxy/", noKey, nil, ignored},
		"a health path":              {"GET /readyz/etcd", noKey, nil, ignored},
		"a very long path":           {"GET /" + strings.Repeat("x", 1024), noKey, nil, ignored},
		"a watch cache that starts":  {watch, fakeapi.Initializing429(), nil, "a429 a429"},
		"throttling":                 {getSecret, fakeapi.APF(), nil, "a429 a429"},
		"the server's timeout":       {getSecret, fakeapi.Timeout504(), nil, "a504 a504"},
		"an unavailable APIService":  {metrics + "/nodes", fakeapi.Aggregated503(), nil, "a503 a503"},
		"its discovery":              {metrics, fakeapi.Aggregated503(), nil, "a503 a503"},
	} {
		t.Run(name, func(t *testing.T) {
			compare(t, "ab", func(t *testing.T, cluster *compared) {
				cluster.fail("a", c.a)
				cluster.fail("b", c.b)
				cluster.want("ann", c.request, c.want)
				if strings.HasSuffix(c.want, " b200") {
					cluster.wantAt("ann", "b")
				} else {
					cluster.wantAt("ann", "a")
				}
				cluster.wantNamed("", "")
			})
		})
	}
}

func TestFiveRescuesMoveAClientAndOnlyBuiltinResourcesOpenTheBreaker(t *testing.T) {
	for name, c := range map[string]struct {
		request     string
		fault       http.Handler
		open, other string
	}{
		"a built-in resource":    {getSecret, noKey, "a", "b"},
		"a read that is retried": {getSecret, fakeapi.Text(503, "no"), "a", "b"},
		"a custom resource":      {listWidgets, noKey, "", "a"},
		"a kubelet":              {getLog, fakeapi.Kubelet500(), "", "a"},
	} {
		t.Run(name, func(t *testing.T) {
			compare(t, "ab", func(t *testing.T, cluster *compared) {
				cluster.fail("a", c.fault)
				cluster.want("ann", c.request, "ab200 ab200 ab200 ab200")
				cluster.wantNamed("", "")
				cluster.want("ann", c.request, "ab200 b200")
				cluster.wantNamed("a", c.open)
				cluster.wantAt("ann", "b")
				cluster.wantAt("bob", c.other)
				if len(cluster.moves) != 1 {
					t.Errorf("moves: %+v, want one", cluster.moves)
				}
			})
		})
	}
}

func TestASuccessEndsARowOfRescues(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		for range 2 {
			c.fail("a", noKey)
			c.want("ann", getSecret, "ab200 ab200 ab200 ab200")
			c.fail("a", nil)
			c.want("ann", getSecret, "a200")
		}
		c.wantNamed("", "")
	})
}

func TestAnErrorAtAllServersIsComparedEvery30Seconds(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.fail("a", noWebhook)
		c.fail("b", fakeapi.Text(501, "failed calling webhook"))
		for range 2 {
			c.want("ann", getSecret, "ab500 a500")
			c.want("ann", createMap, "a500 b501 a500")
			<-time.After(29 * time.Second)
			c.want("ann", getSecret, "a500 a500")
			c.want("ann", createMap, "a500 a500")
			<-time.After(time.Second)
		}
		c.wantAt("ann", "a")
		c.wantNamed("", "")
	})
}

func TestOnlyAnEqualServerIsCompared(t *testing.T) {
	a, b := upstreamID('a'), upstreamID('b')
	for name, impair := range map[string]func(*compared){
		"there is no other": func(c *compared) { c.Pool.Set(removeMembers(c.Cluster)[:1]) },
		"it is SUSPECT":     func(c *compared) { c.Pool.SetClass(b, balancer.Suspect) },
		"it is drained":     func(c *compared) { c.Pool.Drain(b, true) },
		"it is paused":      func(c *compared) { c.Pool.Pause(b, time.Minute) },
		"it is newer": func(c *compared) {
			c.Pool.SetVersion(a, balancer.Version{Major: 1, Minor: 33})
			c.Pool.SetVersion(b, balancer.Version{Major: 1, Minor: 34})
		},
		"it is the same server": func(c *compared) {
			testdaemon.Owner(c.Cluster).OneServer = true
		},
	} {
		t.Run(name, func(t *testing.T) {
			compare(t, "ab", func(t *testing.T, c *compared) {
				impair(c)
				c.fail("a", noKey)
				began := time.Now()
				if c.want("ann", getSecret, "a500 a500 a500"); time.Since(began) != 0 {
					t.Errorf("the errors took %v", time.Since(began))
				}
			})
		})
	}
}

func TestRescuesObeyMaxAttempts(t *testing.T) {
	for attempts := 1; attempts <= 4; attempts++ {
		compare(t, "abcde", func(t *testing.T, c *compared) {
			c.configure(func(c *balancer.Config) { c.Retry.MaxAttempts = attempts })
			c.fail("abcde", noKey)
			if got := c.send("ann", getSecret); len(strings.TrimSuffix(got, "500")) != attempts {
				t.Errorf("got %s with maxAttempts %d", got, attempts)
			}
		})
	}
}

func ofKind(n int) string { return fmt.Sprint(listWidgets, n) }

func TestRescuesUseHalfOfTheRetryBudget(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		testdaemon.Owner(c.Cluster).OnBudgetExhausted = func() { t.Error("a skipped rescue counts as an exhausted budget") }
		c.configure(func(c *balancer.Config) { c.Retry.Budget = 0 }) // leaves 30 retries, and 15 for a client
		c.fail("a", noKey)
		for i, want := range []int{8, 7, 0} {
			rescued := 0
			for n := range 10 {
				rescued += strings.Count(c.send(fmt.Sprint("client", i), ofKind(n)), "ab200")
			}
			if rescued != want {
				t.Errorf("client %d had %d rescues, want %d", i, rescued, want)
			}
		}
		c.want("client0", ofKind(0), "b200") // it could not be rescued again, so it is steered
		c.fail("a", fakeapi.Text(503, "no"))
		c.want("client1", getSecret, "ab200") // an ordinary retry
	})
}

func TestAClientMovesAtMostOnceAMinute(t *testing.T) {
	const createPod = "POST " + inWeb + "/pods"
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.fail("a", noWebhook)
		c.want("ann", createMap, "a500 b200")
		c.fail("a", nil)
		c.fail("b", noWebhook)
		<-time.After(59 * time.Second)
		c.want("ann", createPod, "b500 a200 a200")
		c.wantAt("ann", "b")
		<-time.After(time.Second)
		c.want("ann", createPod, "a200")
		c.wantAt("ann", "a")
	})
}

func TestAFailedReadWaitsForAServerThatIsBeingVerified(t *testing.T) {
	for verified, want := range map[time.Duration]string{400 * time.Millisecond: "ab200", 3 * time.Second: "a500"} {
		compare(t, "ab", func(t *testing.T, c *compared) {
			began, changed := time.Now(), make(chan struct{})
			testdaemon.Owner(c.Cluster).OnStarting = func() (time.Time, <-chan struct{}) { return began.Add(2 * time.Second), changed }
			c.Pool.SetClass(upstreamID('b'), balancer.Down)
			time.AfterFunc(verified, func() {
				c.Pool.SetClass(upstreamID('b'), balancer.Ready)
				close(changed)
			})
			c.fail("a", noKey)
			if c.want("ann", getSecret, want); time.Since(began) != min(verified, 2*time.Second) {
				t.Errorf("the read took %v, and the verification %v", time.Since(began), verified)
			}
		})
	}
}
