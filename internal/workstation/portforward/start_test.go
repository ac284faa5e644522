package portforward

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestTargetsLeadToTheirPorts(t *testing.T) {
	c := newCluster(t)
	c.setPod("web-2", "web", "Running", "False", "")
	c.setPod("web-3", "web", "Running", "True", "2026-01-01T00:00:00Z")
	c.setPod("web-4", "web", "Running", "True", "")
	c.set("pods/dns", `{"metadata":{"name":"dns","uid":"dns","labels":{"app":"dns"}},"status":{"phase":"Running"},"spec":{
		"containers":[{"ports":[{"name":"dns","containerPort":53,"protocol":"UDP"},{"containerPort":53,"protocol":"TCP"},
			{"containerPort":54,"protocol":"UDP"},{"name":"sctp","containerPort":55,"protocol":"SCTP"}]}],
		"initContainers":[{"ports":[{"name":"sidecar","containerPort":56}]}]}}`)
	c.set("services/dns", `{"spec":{"selector":{"app":"dns"},"ports":[{"name":"dns","port":5,"protocol":"UDP","targetPort":53},
		{"port":5,"protocol":"TCP","targetPort":53},{"port":6,"protocol":"TCP","targetPort":54},{"port":7,"protocol":"SCTP"}]}}`)
	c.set("services/headless", `{"spec":{"clusterIP":"None","selector":{"app":"web"},"ports":[{"port":80,"targetPort":8080}]}}`)
	c.set("/api/v1/namespaces/ns/replicationcontrollers/w", `{"spec":{"selector":{"app":"web"}}}`)
	c.set("/apis/batch/v1/namespaces/ns/jobs/w", `{"spec":{"selector":{"matchExpressions":[{"key":"app","operator":"In","values":["web"]}]}}}`)
	for _, resource := range []string{"deployments", "replicasets", "statefulsets", "daemonsets"} {
		c.set("/apis/apps/v1/namespaces/ns/"+resource+"/w", `{"spec":{"selector":{"matchLabels":{"app":"web"}}}}`)
	}
	for args, want := range map[string]string{
		"web-1 :7": "web-1:7", "po/web-2 0:main": "web-2:8080", "-lapp=web :7": "web-1:7",
		"svc/web :80": "web-1:8080", "service/web :http": "web-1:8080", "services/web :81": "web-1:8081", "svc/web :82": "web-1:82",
		"svc/headless :80": "web-1:80", "Deployment.apps/w :main": "web-1:8080", "deployments.v1.apps/w :7": "web-1:7",
		"rs/w :7": "web-1:7", "sts/w :7": "web-1:7", "ds/w :7": "web-1:7", "job.batch/w :7": "web-1:7", "rc/w :7": "web-1:7",
		"deploy.app/w :7": "web-1:7", "pods.v1./web-1 :7": "web-1:7", "web-3 :7": "web-3:7",
		"dns :dns": "dns:53", "dns :sctp": "dns:55", "dns :sidecar": "dns:56",
		"svc/dns :dns": "dns:53", "svc/dns :6": "dns:54", "svc/dns :7": "dns:7",
	} {
		f := c.forward(args)
		_, port, _ := strings.Cut(want, ":")
		if line := "Forwarding from " + f.addresses[0] + " -> " + port + "\n"; f.lines != line {
			t.Errorf("%s prints %q, want %q", args, f.lines, line)
		}
		dial(t, f.addresses[0], args).finish(want + "\n" + args)
		f.stop()
	}
	c.expectSilence()
}

func TestBadInputFailsAtTheStart(t *testing.T) {
	c := newCluster(t)
	c.setPod("pending", "idle", "Pending", "False", "")
	c.setPod("done", "idle", "Succeeded", "False", "")
	c.set("pods/udp", `{"spec":{"containers":[{"ports":[{"containerPort":54,"protocol":"UDP"}]}]},"status":{"phase":"Running"}}`)
	c.set("services/external", `{"spec":{"ports":[{"port":80}]}}`)
	c.set("services/garbled", `{`)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	_, port, _ := net.SplitHostPort(taken.Addr().String())
	c.set("services/taken", `{"spec":{"selector":{"app":"web"},"ports":[{"name":"p","port":`+port+`,"targetPort":1}]}}`)
	for args, want := range map[string]string{
		"":                    "TYPE/NAME and list of ports are required",
		"svc/web :80 svc/b":   "at least 1 PORT is required for service/b",
		"cm/x 1":              `cannot forward to the type "cm"`,
		"deploy.other.io/x 1": "cannot forward to the type",
		"pod/.. 1":            "invalid target",
		"pod/a/b 1":           "invalid target",
		"-l=== 1":             "--selector",
		"web-1 1:2:3":         "invalid port format",
		"web-1 1:":            "invalid port format",
		"web-1 x:1":           "invalid local port",
		"web-1 65536:1":       "invalid local port",
		"web-1 0":             "invalid remote port",
		"web-1 :65536":        "invalid remote port",
		"svc/none :80":        "Error from server (NotFound): services/none not found [2J",
		"svc/web :99":         "Service web does not have a service port 99",
		"svc/web :x":          "Service 'web' does not have a named port 'x'",
		"svc/web :83":         "Pod 'web-1' does not have a named port 'gone'",
		"svc/web :dns":        "UDP protocol is not supported for 53",
		"svc/external :80":    "service/external is defined without a selector",
		"svc/garbled :80":     "read /api/v1/namespaces/ns/services/garbled",
		"pending :1":          "pod is not running. Current status=Pending",
		"udp :54":             "UDP protocol is not supported for 54",
		"-lapp=idle :1":       "selector app=idle: no pod is ready (of 2 with the labels app=idle) after 1ms",
		"web-1 :1 " + port:    "unable to listen on port " + port,
		"svc/taken p":         "unable to listen on port " + port,
	} {
		_, err := c.start(args, func(o *Options) { o.PodTimeout, o.Addresses = time.Millisecond, []string{"localhost"} })
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
	closed := NewPipe()
	closed.Close()
	c.refuse.Store(http.StatusForbidden)
	for want, edit := range map[string]func(*Options){
		"invalid namespace":  func(o *Options) { o.Namespace = "a/b" },
		"not a valid IP":     func(o *Options) { o.Addresses = []string{"example.org"} },
		"at least 1 address": func(o *Options) { o.Addresses = nil },
		"closed":             func(o *Options) { o.Dial = closed.Dial },
		"Error from server (Forbidden): no upgrade": func(*Options) {},
	} {
		if _, err := c.start("web-1 :1", edit); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestTheStartSaysThatItWaitsAndOutlastsItsAPIServer(t *testing.T) {
	c := newCluster(t)
	c.setPod("late-1", "late", "Pending", "False", "")
	c.refuse.Store(http.StatusServiceUnavailable)
	started := make(chan error, 1)
	go func() {
		_, err := c.start("-lapp=late :80")
		started <- err
	}()
	c.expect("selector app=late: no pod is ready (of 1 with the labels app=late); waiting up to")
	c.setPod("late-1", "late", "Running", "True", "")
	<-c.refused // the WebSocket
	<-c.refused // and what follows it
	c.refuse.Store(0)
	if err := <-started; err != nil {
		t.Error(err)
	}
	c.expectSilence()
}

func TestAddressesAreSortedAndUnique(t *testing.T) {
	got, err := parseAddresses([]string{"localhost", "127.0.0.2", "127.0.0.1"})
	var text []string
	for _, a := range got {
		text = append(text, fmt.Sprint(a.ip, a.optional))
	}
	if want := "[127.0.0.1 false 127.0.0.2 false ::1 true]"; err != nil || fmt.Sprint(text) != want {
		t.Errorf("%v, %v; want %s", text, err, want)
	}
}

func TestPipeDialEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := NewPipe().Dial(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Dial: %v", err)
	}
}
