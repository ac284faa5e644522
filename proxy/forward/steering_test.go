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
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

func logOf(pod ...any) string { return "GET " + inWeb + "/pods/" + fmt.Sprint(pod...) + "/log" }
func createIn(space ...any) string {
	return "POST /api/v1/namespaces/" + fmt.Sprint(space...) + "/configmaps"
}

// ifDead serves the paths that contain "dead" with one handler, and all others with another.
func ifDead(dead, other http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "dead") {
			dead.ServeHTTP(w, r)
		} else {
			other.ServeHTTP(w, r)
		}
	})
}

var works = fakeapi.Text(http.StatusOK, "ok")

func TestOneErrorSteersAllNamespaces(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.fail("a", noWebhook)
		c.want("ann", createIn("first"), "a500")
		for n := range 11 {
			c.want("ann", createIn("team-", n), "b200")
		}
		c.wantAt("ann", "a")
		c.want("ann", createIn("first"), "b200")
		c.wantAt("ann", "b")
	})
}

func TestRescuedLogsOfDifferentPodsMoveTheClient(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.fail("a", fakeapi.Kubelet500())
		for pod := range 5 {
			c.want("ann", logOf(pod), "ab200")
		}
		c.wantAt("ann", "b")
		c.wantNamed("a", "")
	})
}

func TestADeadNodeOrOneNamespacesWebhookBlamesNoServer(t *testing.T) {
	for _, request := range []func(...any) string{logOf, createIn} {
		compare(t, "ab", func(t *testing.T, c *compared) {
			c.fail("ab", ifDead(fakeapi.Delay(3*time.Second, internalError("no route to host")), works))
			for _, client := range []string{"ann", "bob", "carol"} {
				c.want(client, request("dead"), "a500")
				c.want(client, request("healthy"), "b200 b200")
				<-time.After(30 * time.Second)
				c.want(client, request("healthy"), "a200 a200")
			}
			c.wantNamed("", "")
		})
	}
}

func TestOneNamespacesWebhookLeavesTheSteeringOfOthersOn(t *testing.T) {
	for _, servers := range []string{"ab", "abc"} {
		for policy, most := range map[balancer.Policy]int{balancer.PolicySticky: 1, balancer.PolicyRoundRobin: 4} { // with three trials
			compare(t, servers, func(t *testing.T, c *compared) {
				c.configure(func(c *balancer.Config) { c.Policy = policy })
				c.fail(servers, ifDead(noWebhook, works))
				c.fail("a", noWebhook)
				failed := 0
				for range 300 {
					failed += strings.Count(c.send("ann", createMap), "500")
					c.send("ann", createIn("dead"))
					<-time.After(time.Second)
				}
				if failed == 0 || failed > most {
					t.Errorf("%s, %s: %d of 300 writes failed", servers, policy, failed)
				}
			})
		}
	}
}

func TestAnObjectThatFailsEverywhereMarksNoServer(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.fail("ab", ifDead(internalError("Internal error occurred: the object is too large"), works))
		for _, client := range []string{"ann", "bob", "carol"} {
			c.want(client, "PATCH "+inWeb+"/pods/dead", "a500")
			c.want(client, "PATCH "+inWeb+"/pods/web", "b200")
			<-time.After(time.Second)
		}
		c.wantNamed("", "")
	})
}

func TestAnObjectThatFailsEverywhereMovesItsClientOnceIn10Minutes(t *testing.T) {
	for _, every := range []int{5, 40, 120} {
		compare(t, "abc", func(t *testing.T, c *compared) {
			c.fail("abc", ifDead(internalError("Internal error occurred: the object is too large"), works))
			for second := range 1200 {
				if second%every == 0 {
					c.send("ann", "PATCH "+inWeb+"/pods/dead")
				}
				if got := c.send("ann", "PATCH "+inWeb+"/pods/web"); !strings.HasSuffix(got, "200") {
					t.Fatal(got)
				}
				<-time.After(time.Second)
			}
			if n := len(c.moves); n == 0 || n > 2 {
				t.Errorf("with an error every %d s, the client has moved %d times", every, n)
			}
		})
	}
}

func TestDeadPodsLeaveTheSteeringOfWritesOn(t *testing.T) {
	compare(t, "abc", func(t *testing.T, c *compared) {
		testdaemon.Owner(c.Cluster).OnBudgetExhausted = func() { t.Error("KuberelayRetryBudgetExhausted could fire") }
		c.fail("abc", ifDead(fakeapi.Kubelet500(), works))
		failed, attempts := 0, 0
		for round := range 60 {
			for pod := range 40 {
				attempts += len(strings.TrimSuffix(c.send("ann", logOf("dead-", pod)), "500"))
			}
			if round >= 48 {
				c.fail("a", ifDead(fakeapi.Kubelet500(), noWebhook))
				failed += strings.Count(c.send("ann", createMap), "500")
			}
			<-time.After(2 * time.Second)
		}
		if failed != 1 || attempts > 2400*105/100 {
			t.Errorf("%d of 12 writes failed, and 2400 logs took %d attempts", failed, attempts)
		}
		c.wantNamed("", "")
	})
}

func TestAHealthyPodsLogIsRescuedBesideADeadPods(t *testing.T) {
	for _, servers := range []string{"ab", "abc"} {
		for _, policy := range balancer.Policies() {
			for _, delay := range []time.Duration{time.Millisecond, 3 * time.Second} {
				compare(t, servers, func(t *testing.T, c *compared) {
					c.configure(func(c *balancer.Config) { c.Policy = policy })
					dead := fakeapi.Delay(delay, fakeapi.Kubelet500())
					c.fail(servers, ifDead(dead, works))
					c.fail("a", ifDead(dead, fakeapi.Kubelet500()))
					for round := range 70 {
						if got := c.send("ann", logOf("dead")) + " " + c.send("ann", logOf("web")); !strings.Contains(got, "500 ") || !strings.HasSuffix(got, "200") {
							t.Fatalf("%s, %s, errors after %v, round %d: %s", servers, policy, delay, round, got)
						}
						<-time.After(time.Second)
					}
				})
			}
		}
	}
}

func TestOtherPoliciesTryTheServerAgainAfter30Seconds(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.configure(func(c *balancer.Config) { c.Policy = balancer.PolicyRoundRobin })
		c.fail("a", noKey)
		c.want("ann", listWidgets, strings.Repeat("ab200 b200 ", 5)+"b200 b200")
		c.want("ann", "GET /version", "a200 b200")
		<-time.After(30 * time.Second)
		c.want("ann", listWidgets, "ab200 b200 b200 b200")
		c.fail("a", nil)
		<-time.After(29 * time.Second)
		c.want("ann", listWidgets, "b200 b200")
		c.wantNamed("a", "")
		<-time.After(time.Second)
		c.want("ann", listWidgets, "a200 b200 a200")
		if c.wantNamed("", ""); len(c.moves) != 1 {
			t.Errorf("moves: %+v, want one", c.moves)
		}
	})
}

func TestOnlyLogsAndExecUseAnotherVersion(t *testing.T) {
	for _, other := range []uint{33, 35} {
		compare(t, "ab", func(t *testing.T, c *compared) {
			c.Pool.SetVersion(upstreamID('a'), balancer.Version{Major: 1, Minor: 34})
			c.Pool.SetVersion(upstreamID('b'), balancer.Version{Major: 1, Minor: other})
			c.fail("a", noWebhook)
			c.want("ann", getLog, fiveRescues+" b200")
			c.want("ann", "POST "+inWeb+"/pods/a/exec", "a500 b200 b200")
			c.want("ann", createMap, "a500 a500")
			c.want("ann", getSecret, "a500 a500")
			c.wantAt("ann", "a")
			if c.wantNamed("a", ""); len(c.moves) > 0 {
				t.Errorf("moves: %+v", c.moves)
			}
		})
	}
}

func TestAHedgeAvoidsAServerThatHasFailedItsKind(t *testing.T) {
	compare(t, "ab", func(t *testing.T, c *compared) {
		c.fail("a", fakeapi.Delay(3*time.Second, noKey))
		c.want("ann", getSecret, "a500 b200")
		testdaemon.Configure(c.Cluster, func(s *forward.Settings) {
			s.Hedge = hedge.Config{After: hedge.After(100 * time.Millisecond), Budget: 1}
		})
		c.fail("b", fakeapi.Delay(time.Second, works))
		c.want("ann", getSecret, "b200")
		c.want("ann", "GET "+inWeb+"/pods/a", "ba200")
		c.fail("a", nil)
		c.Cluster.Steering.Repaired(upstreamID('a'))
		<-time.After(time.Minute) // for the hedge budget
		c.want("ann", getSecret, "ba200")
	})
}

func TestAThirdAttemptOfAWriteFollowsOnlyQuickWebhookErrors(t *testing.T) {
	quick, slow := fakeapi.Delay(1999*time.Millisecond, noWebhook), fakeapi.Delay(2*time.Second, noWebhook)
	for i, want := range []struct {
		first, rest http.Handler
		attempts    int
	}{{quick, quick, 3}, {slow, quick, 2}, {quick, slow, 2}} {
		compare(t, "abcd", func(t *testing.T, c *compared) {
			c.afterWrite = func(w *forward.Write) { w.AwaitResponse(); w.RepeatAfterWebhookError() }
			c.fail("a", want.first)
			c.fail("bcd", want.rest)
			if got := strings.TrimSuffix(c.send("ann", createMap), "500"); len(got) != want.attempts || strings.Count(got, got[len(got)-1:]) != 1 {
				t.Errorf("case %d: sent to %s, want %d different servers", i, got, want.attempts)
			}
		})
	}
}
