package portforward

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestBothProtocolsCarryBytes(t *testing.T) {
	for _, plain := range []bool{false, true} {
		c := newCluster(t)
		c.plainSPDY.Store(plain)
		conn := dial(t, c.forward("svc/web :80").addresses[0], "")
		sent := strings.Repeat("0123456789", 200_000)
		go func() {
			io.WriteString(conn, sent)
			conn.CloseWrite()
		}()
		if got, err := io.ReadAll(conn); err != nil || string(got) != "web-1:8080\n"+sent {
			t.Errorf("plain SPDY %v: %d bytes came back, %v", plain, len(got), err)
		}
	}
}

func TestAConnectionThatThePodResetsEndsAlone(t *testing.T) {
	c := newCluster(t)
	f := c.forward("svc/web :80 :13")
	other := dial(t, f.addresses[0], "before ")
	other.greeting()
	dial(t, f.addresses[1], "x").expectFailureAfterData()
	c.expect("service/web: a connection to pod web-1 was reset: reset by [31mpeer forged")
	io.WriteString(other, "after")
	dial(t, f.addresses[0], "new").finish("web-1:8080\nnew")
	other.finish("before after")
	if n := c.upgrades.Load(); n != 1 {
		t.Errorf("%d sessions, want 1", n)
	}
}

func TestAStreamThatTheNodeResetsDoesNotEndInOrder(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	dial(t, c.forward("web-1 :17").addresses[0], "x").expectFailureAfterData()
	c.expect("pod/web-1: a connection to pod web-1 was reset: the pod's node gave no reason")
}

func TestAClientThatLeavesIsNoEvent(t *testing.T) {
	c := newCluster(t)
	f := c.forward("svc/web :80 :19")
	for _, address := range f.addresses {
		conn := dial(t, address, "")
		conn.greeting()
		conn.SetLinger(0)
		conn.Close()
	}
	dial(t, f.addresses[0], "x").finish("web-1:8080\nx")
	f.stop()
	c.expectSilence()
}

func TestALostSessionResetsItsConnectionsAndIsReplaced(t *testing.T) {
	c := newCluster(t)
	f := c.forward("svc/web :80")
	a, b := dial(t, f.addresses[0], ""), dial(t, f.addresses[0], "")
	a.greeting()
	b.greeting()
	c.only().Close()
	a.expectReset()
	b.expectReset()
	c.expect("lost connection to pod web-1")
	last := dial(t, f.addresses[0], "")
	last.greeting()
	f.stop()
	last.expectReset()
	c.expectSilence()
}

func TestAConnectionIsTriedAgainWithAllItsBytes(t *testing.T) {
	for _, cut := range []bool{true, false} {
		c := newCluster(t)
		f := c.forward("svc/web :80")
		dial(t, f.addresses[0], "").finish("web-1:8080\n")
		frozen := c.only()
		frozen.frozen.Store(true)
		conn := dial(t, f.addresses[0], "once")
		<-frozen.heard
		if cut { // as the daemon does when health knows
			frozen.Close()
		}
		conn.finish("web-1:8080\nonce")
		if n := c.upgrades.Load(); n < 2 {
			t.Errorf("%d sessions, want another one", n)
		}
	}
}

// untilWaiting connects until a connection finds no pod, and returns that one.
func untilWaiting(c *cluster, address, text string) client {
	for {
		conn := dial(c.t, address, text)
		for len(c.said) == 0 {
			conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
			if _, err := conn.r.Peek(1); err == nil {
				break
			}
		}
		conn.SetReadDeadline(time.Now().Add(deadline))
		if len(c.said) > 0 {
			return conn
		}
		conn.finish("web-1:8080\n" + text)
	}
}

func TestConnectionsWaitForTheNextPod(t *testing.T) {
	c := newCluster(t)
	f := c.forward("svc/web :80")
	old := dial(t, f.addresses[0], "old")
	old.greeting()
	c.setPod("web-1", "web", "Running", "True", "now")
	first := untilWaiting(c, f.addresses[0], "first")
	second := dial(t, f.addresses[0], "second")
	c.expect("service/web: no pod is ready (of 1 with the labels app=web); each new connection waits up to 30s")
	c.setPod("web-2", "web", "Running", "True", "")
	first.finish("web-2:8080\nfirst")
	second.finish("web-2:8080\nsecond")
	old.finish("old")
	c.expect("service/web: now forwarding to pod web-2")
	c.expect("service/web: reachable again")
	c.expectSilence()
}

func TestATargetThatVanishesIsSaidOnce(t *testing.T) {
	c := newCluster(t)
	f := c.forward("svc/web :80", func(o *Options) { o.ConnectTimeout = 2 * time.Second })
	c.set("services/web", "")
	untilWaiting(c, f.addresses[0], "").expectReset()
	dial(t, f.addresses[0], "").expectReset()
	c.expect("services/web not found")
	c.expectSilence()
	c.set("services/web", `{"spec":{"selector":{"app":"web"},"ports":[{"port":80,"targetPort":7}]}}`)
	for tries := 1; ; tries++ { // on a busy machine, a connection may use up its two seconds
		began, conn := time.Now(), dial(t, f.addresses[0], "")
		if _, err := conn.r.Peek(1); err == nil || time.Since(began) < 2*time.Second || tries == 10 {
			conn.finish("web-1:7\n")
			return
		}
	}
}

func TestRefusedUpgradesAreWaitedOut(t *testing.T) {
	c := newCluster(t)
	f := c.forward("svc/web :80")
	dial(t, f.addresses[0], "").finish("web-1:8080\n")
	c.refuse.Store(http.StatusServiceUnavailable)
	c.only().Close()
	conn := dial(t, f.addresses[0], "x")
	c.expect("ServiceUnavailable")
	c.refuse.Store(0)
	conn.finish("web-1:8080\nx")
}

func TestFiftyPortsOfOnePodShareASession(t *testing.T) {
	c := newCluster(t)
	var open []client
	for _, address := range c.forward("svc/web" + strings.Repeat(" :80", 25) + " pod/web-1" + strings.Repeat(" :main", 25)).addresses {
		open = append(open, dial(t, address, address))
		open[len(open)-1].greeting()
	}
	for _, conn := range open {
		conn.finish(conn.RemoteAddr().String())
	}
	if n := c.upgrades.Load(); len(open) != 50 || n != 1 {
		t.Errorf("%d ports, %d sessions; want 50 and 1", len(open), n)
	}
}

func TestFiftyPodsStayBelowTheLimitOfUpgrades(t *testing.T) {
	c := newCluster(t)
	var args string
	for i := range 50 {
		c.setPod(fmt.Sprint("p", i), "many", "Running", "True", "")
		args += fmt.Sprintf(" pod/p%d :7", i)
	}
	for i, address := range c.forward(args).addresses {
		dial(t, address, "").finish(fmt.Sprintf("p%d:7\n", i))
	}
	if n := c.limited.Load(); n != 0 {
		t.Errorf("%d upgrades were refused", n)
	}
}

func TestIdleSessionsGiveWayAtTheLimit(t *testing.T) {
	c := newCluster(t)
	c.maxUpgrades = 1
	c.setPod("web-2", "web", "Running", "True", "")
	dial(t, c.forward("web-1 :7 pod/web-2 :7").addresses[0], "").finish("web-1:7\n")
	if c.limited.Load() == 0 {
		t.Error("the limit was not reached")
	}
}
