package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// The candidates that are commands instead of proxies.
const (
	plainKubectl = "kubectl-alone"
	underRun     = "kubectl-under-run"
	throughProxy = "kubectl-through-proxy" // a kuberelay proxy that is running already
	inShell      = "kubectl-in-shell"      // a shell under kuberelay run that is open already
)

const commandTime = "ms/command"

// kubectlDocuments returns what kubectl get pods asks for, by path.
func kubectlDocuments() map[string][]byte {
	return map[string][]byte{
		"/api":    []byte(`{"kind":"APIVersions","versions":["v1"]}`),
		"/apis":   []byte(`{"kind":"APIGroupList","apiVersion":"v1","groups":[]}`),
		"/api/v1": []byte(`{"kind":"APIResourceList","groupVersion":"v1","resources":[{"name":"pods","namespaced":true,"kind":"Pod","verbs":["list"]}]}`),

		"/api/v1/namespaces/default/pods": []byte(`{"kind":"PodList","apiVersion":"v1","items":[{"metadata":{"name":"bench-pod","namespace":"default"}}]}`),
	}
}

func runParts() []part {
	figures := []string{commandTime}
	command := func(name, title string, origins func(environment) (environment, error), l limit) part {
		return part{
			name: name, title: title, origins: origins, proxies: []string{l.proxy, plainKubectl}, commands: true, leastRounds: 3,
			measure: measureCommand, figures: figures, published: figures, limits: []limit{l},
		}
	}
	return []part{
		command("proxy-distant", fmt.Sprintf("through a running proxy, at a cluster %v away", roundTrip), environment.distant,
			limit{commandTime, throughProxy, over, plainKubectl, 0.5, recorded}),
		command("proxy-plugin", fmt.Sprintf("the same, with a credential plugin that takes %v", pluginTime), environment.distantWithPlugin,
			limit{commandTime, throughProxy, over, plainKubectl, 0.33, recorded}),
		command("run-shell", fmt.Sprintf("in a shell under run, at a cluster %v away", roundTrip), environment.distant,
			limit{commandTime, inShell, over, plainKubectl, 0.5, 0.6}),
		command("run", "under run, on loopback", nil,
			limit{commandTime, underRun, over, plainKubectl, unlimited, recorded}),
		command("run-distant", fmt.Sprintf("under run, at a cluster %v away", roundTrip), environment.distant,
			limit{commandTime, underRun, over, plainKubectl, 1.2, recorded}),
	}
}

// getPods returns the command line of a candidate.
func (e environment) getPods(name string) []string {
	command := []string{e.kubectl, "get", "pods"}
	if name == underRun {
		return append([]string{e.kuberelay, "run", "--"}, command...)
	}
	return command
}

// startShell starts a shell under kuberelay run. The candidate's command gets that shell's variables.
func (e environment) startShell(ctx context.Context) (*proxy, error) {
	const announce = "variables: "
	cmd := exec.CommandContext(ctx, e.kuberelay, "run")
	cmd.Env = append(e.commandVariables(), "SHELL=/bin/sh")
	cmd.Stdin = strings.NewReader(`echo "` + announce + `KUBECONFIG=$KUBECONFIG|KUBECACHEDIR=$KUBECACHEDIR"; exec sleep 86400` + "\n")
	p, err := startProxy(ctx, announce, "", cmd)
	if err == nil {
		p.command, p.variables, p.addr = e.getPods(inShell), strings.Split(p.addr, "|"), ""
	}
	return p, err
}

// commandVariables returns the environment of the user who types the commands.
func (e environment) commandVariables() []string {
	return []string{"KUBECONFIG=" + e.kubeconfig, "HOME=" + filepath.Join(e.dir, "home"), "PATH=" + os.Getenv("PATH")}
}

// measureCommand returns the median time of a candidate's command. One run before those that count
// fills the discovery cache.
func measureCommand(ctx context.Context, e environment, p *proxy) ([]float64, error) {
	var times []float64
	for began := time.Now(); len(times) < 4 || time.Since(began) < e.duration; {
		took, err := e.timeCommand(ctx, p, "bench-pod")
		if err != nil {
			return nil, err
		}
		times = append(times, took)
	}
	return []float64{spreadOf(times[1:]).median}, nil
}

// timeCommand runs a candidate's command, which has to list a pod, and returns the milliseconds.
func (e environment) timeCommand(ctx context.Context, p *proxy, pod string) (float64, error) {
	cmd := exec.CommandContext(ctx, p.command[0], p.command[1:]...)
	cmd.Env = append(e.commandVariables(), p.variables...)
	start := time.Now()
	out, err := cmd.CombinedOutput()
	took := time.Since(start).Seconds() * 1000
	if err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	if !strings.Contains(string(out), pod) {
		return 0, fmt.Errorf("kubectl does not list the pod: %s", out)
	}
	return took, nil
}
