package portforward

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTheChosenPodIsNamedOnce(t *testing.T) {
	c := newCluster(t)
	c.setPod("web-2", "web", "Running", "True", "")
	c.setPod("sealed-1", "sealed", "Running", "False", "")
	c.setPod("leaving-1", "leaving", "Running", "True", "now")
	c.set("services/leaving", `{"spec":{"selector":{"app":"leaving"},"ports":[{"port":80}]}}`)
	c.forward("-lapp=sealed :7 svc/web :80 svc/web :81 pod/web-2 :7 svc/leaving :80").stop()
	close(c.chosen)
	var got []string
	for line := range c.chosen {
		got = append(got, line)
	}
	if want := []string{
		"selector app=sealed: forwarding to pod sealed-1, which is not ready",
		"service/web: forwarding to pod web-1",
		"service/leaving: forwarding to pod leaving-1, which is terminating",
	}; !slices.Equal(got, want) {
		t.Errorf("said %q, want %q", got, want)
	}
}

func TestWhichPodFollows(t *testing.T) {
	const (
		set       = `{"spec":{"replicas":2,"selector":{"matchLabels":{"app":"db"}}}}`
		service   = `{"spec":{"selector":{"app":"db"},"ports":[{"port":7}]}}`
		published = `{"spec":{"selector":{"app":"db"},"ports":[{"port":7}],"publishNotReadyAddresses":true}}`
	)
	// A step gives the states of db-0 and db-1, and the pod that a new connection goes to ("-":
	// none). "new" is another pod of the same name. "later" lets PodTimeout pass first.
	for _, test := range []struct {
		name, target, object string
		steps                []string
	}{
		{"a stateful set stays with its member", "sts/db", set, []string{
			"ready ready db-0", "unready ready db-0", "ready ready db-0", "terminating ready -", "gone ready -", "new-unready ready -", "new-ready ready db-0",
		}},
		{"a member that never becomes ready is used in the end", "sts/db", set, []string{
			"ready ready db-0", "gone ready -", "later gone ready -", "new-unready ready db-0",
		}},
		{"a member that is scaled away is left", "sts/db", strings.Replace(set, "2", "1", 1), []string{"unready ready db-1", "ready gone db-0"}},
		{"a set that is scaled to zero keeps its member", "sts/db", strings.Replace(set, "2", "0", 1), []string{"ready ready db-0", "gone ready -"}},
		{"a service changes to a ready pod, and stays there", "svc/db", service, []string{"ready ready db-0", "unready ready db-1", "ready ready db-1"}},
		{"without a ready pod a service keeps its pod", "svc/db", service, []string{"unready ready db-1", "unready unready db-1"}},
		{"a replacement gets time to become ready", "svc/db", service, []string{
			"ready gone db-0", "terminating unready -", "gone unready -", "later gone unready db-1",
		}},
		{"the replacement of an unready pod is not waited for", "svc/db", service, []string{"unready gone db-0", "gone unready db-1"}},
		{"a pod that is starting gets time to become ready", "svc/db", service, []string{"gone gone -", "unready gone -", "later unready gone db-0"}},
		{"published pods need not be ready", "svc/db", published, []string{
			"gone gone -", "unready unready db-0", "unready ready db-0", "terminating unready db-1",
		}},
		{"a named pod is used while it runs", "db-0", "", []string{"ready ready db-0", "terminating ready db-0"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			c.set("statefulsets/db", test.object)
			c.set("services/db", test.object)
			targets, err := Parse([]string{test.target, "7"}, "")
			if err != nil {
				t.Fatal(err)
			}
			o := Options{Dial: c.pipe.Dial, Namespace: "ns", PodTimeout: time.Hour, Say: func(string) {}}
			tracked := &tracker{Target: targets[0], f: &forwarder{Options: o, ctx: t.Context(), api: newAPI(o)}}
			for _, step := range test.steps {
				states, later := strings.CutPrefix(step, "later ")
				if later {
					tracked.noPodSince = tracked.noPodSince.Add(-o.PodTimeout)
				}
				words := strings.Fields(states)
				c.setState("db-0", words[0])
				c.setState("db-1", words[1])
				tracked.invalidate()
				got := "-"
				if to, err := tracked.destination(t.Context()); err == nil {
					got = to.pod
				} else if !errors.Is(err, errNoPod) {
					t.Fatal(err)
				}
				if got != words[2] {
					t.Fatalf("at %q the pod is %s", step, got)
				}
			}
		})
	}
}

func (c *cluster) setState(name, state string) {
	switch state, renewed := strings.CutPrefix(state, "new-"); state {
	case "gone":
		c.set("pods/"+name, "")
	case "terminating":
		c.setPod(name, "db", "Running", "True", "now")
	default:
		c.setPod(name, "db", "Running", map[string]string{"ready": "True", "unready": "False"}[state], "")
		if renewed {
			c.set("pods/"+name, strings.Replace(c.objects["pods/"+name], `"uid":"`, `"uid":"new-`, 1))
		}
	}
}

func TestTheStartEndsItsWaitWithAPodThatIsNotReady(t *testing.T) {
	c := newCluster(t)
	c.forward("-lapp=late :7", func(o *Options) {
		o.PodTimeout = time.Millisecond
		o.Say = func(line string) {
			c.setPod("late-1", "late", "Running", "False", "")
			c.said <- line
		}
	})
	c.expect("waiting up to 1ms")
	c.expect("forwarding to pod late-1, which is not ready")
}
