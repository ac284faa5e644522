package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/testing/distance"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

const (
	restTime = 5 * time.Minute
	// settleTime is the first part of restTime, in which context switches do not count yet.
	settleTime = time.Minute
	restRounds = 3
	// labTimeout leaves the time to compile Kubernetes.
	labTimeout = 30 * time.Minute
	labPod     = "demo"

	switchRate = "context switches/min"
	firstTime  = "ms for the next kubectl get pods"
)

func restPart() part {
	figures := []string{switchRate, firstTime}
	return part{
		name: "rest", title: fmt.Sprintf("%.0f minutes without a client, at a real API server %v away", restTime.Minutes(), roundTrip),
		proxies: []string{relay, kubectl, plainKubectl}, variants: true, fresh: true, leastRounds: restRounds, fixed: true,
		prepare: environment.rest, measure: measureAfterRest, figures: figures, published: figures,
		limits: []limit{{switchRate, relay, over, kubectl, 5, recorded}, {firstTime, relay, over, plainKubectl, 0.6, recorded}},
	}
}

// rested has the processes of each candidate that have rested, one for each round.
type rested map[string][]*proxy

// take returns a candidate's next process, which the caller stops.
func (r rested) take(name string) (*proxy, error) {
	if len(r[name]) == 0 {
		return nil, errors.New("no process has rested")
	}
	p := r[name][0]
	r[name] = r[name][1:]
	return p, nil
}

// rest starts a real API server and the processes of all rounds, so that they rest side by side.
// The caller stops the origins.
func (e environment) rest(ctx context.Context, names []string) (_ environment, err error) {
	e.kubeconfig, e.origins = filepath.Join(e.dir, "kubeconfig-lab"), 1
	stopLab, err := e.startDistantLab(ctx)
	if err != nil {
		return e, err
	}
	all, each := rested{}, []*proxy(nil)
	stop := func() {
		for _, left := range all {
			for _, p := range left {
				p.stop()
			}
		}
		stopLab()
	}
	defer func() {
		if err != nil {
			stop()
		}
	}()
	for range min(e.rounds, restRounds) {
		for _, name := range names {
			p, err := e.startForRest(ctx, name)
			if err != nil {
				return e, err
			}
			all[name], each = append(all[name], p), append(each, p)
			if _, err := e.timeCommand(ctx, p, labPod); err != nil { // this also fills the discovery cache
				return e, err
			}
		}
	}
	for _, phase := range []struct {
		time time.Duration
		sign float64
	}{{settleTime, -1}, {restTime - settleTime, +1}} {
		progress("rest: waiting for %v", phase.time)
		pause(ctx, phase.time)
		for _, p := range each {
			n, err := contextSwitches(p.pid)
			if err != nil {
				return e, err
			}
			p.switches += phase.sign * float64(n) / (restTime - settleTime).Minutes()
		}
	}
	e.rested, e.origin = all, &origins{stop: stop}
	return e, nil
}

func (e environment) startForRest(ctx context.Context, name string) (*proxy, error) {
	if name == plainKubectl {
		return e.start(ctx, name)
	}
	program := map[string]string{relay: e.kuberelay, earlier: e.before, kubectl: e.kubectl}[name]
	args := []string{"proxy", "--kubeconfig", e.kubeconfig, "--port", "0"}
	if name != kubectl {
		args = append(args, "--discover-servers=false") // the server's own address is not distant
	}
	p, err := startProxy(ctx, announceProxy, "", exec.CommandContext(ctx, program, args...))
	if err == nil {
		p.command = append(e.getPods(name), "--server=http://"+p.addr)
	}
	return p, err
}

// startDistantLab runs the control plane of test/lab, and writes a kubeconfig in which its server is
// a round trip away.
func (e environment) startDistantLab(ctx context.Context) (stop func(), err error) {
	program := filepath.Join(e.dir, "lab")
	progress("rest: starting a real API server (its first build takes 10 minutes)")
	build := exec.CommandContext(ctx, "go", "-C", filepath.Join("test", "lab"), "build", "-o", program, "./cmd/lab")
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build test/lab (run bench from the repository's root): %w: %s", err, out)
	}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), program, "-dir", filepath.Join(e.dir, "cluster"), "-servers", "1", "-nodes", "1")
	cmd.Stderr = os.Stderr
	lab, err := launch.Start(cmd)
	if err != nil {
		return nil, err
	}
	closeLine := func() {}
	end := func() {
		_ = lab.Stop(time.Minute)
		closeLine()
	}
	defer func() {
		if err != nil {
			end()
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, labTimeout)
	defer cancel()
	var file string
	for n, found := 0, false; !found; n++ {
		line, err := lab.Stdout.Line(ctx, n)
		if err != nil {
			return nil, fmt.Errorf("the lab does not start: %w", err)
		}
		_, file, found = strings.Cut(line, "export KUBECONFIG=")
	}
	k, err := (&clientcmd.ClientConfigLoadingRules{ExplicitPath: file}).Load()
	if err != nil {
		return nil, err
	}
	cluster := k.Clusters[k.Contexts[k.CurrentContext].Cluster]
	server, err := url.Parse(cluster.Server)
	if err != nil {
		return nil, err
	}
	addr, closeOpened, err := distance.Open(server.Host, roundTrip)
	if err != nil {
		return nil, err
	}
	closeLine, cluster.Server, cluster.TLSServerName = closeOpened, "https://"+addr, server.Hostname()
	return end, clientcmd.WriteToFile(*k, e.kubeconfig)
}

func measureAfterRest(ctx context.Context, e environment, p *proxy) ([]float64, error) {
	took, err := e.timeCommand(ctx, p, labPod)
	return []float64{p.switches, took}, err
}

// contextSwitches counts those of all threads of a process. For pid 0, which is no process, there
// are none.
func contextSwitches(pid int) (sum int64, err error) {
	if pid == 0 {
		return 0, nil
	}
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/status", pid, thread.Name())) // it may have ended
		for line := range strings.Lines(string(status)) {
			if _, value, ok := strings.Cut(line, "voluntary_ctxt_switches:"); ok { // also nonvoluntary
				n, failed := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
				sum, err = sum+n, errors.Join(err, failed)
			}
		}
	}
	return sum, err
}
