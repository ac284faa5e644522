// Command try shows kuberelay at work within seconds, beside kubectl proxy. The cluster
// behind both is made of three API servers that are fakes: they know a few pods, and this
// program kills one after the other.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/program"
)

func main() {
	actAsProxy()
	o := options{}
	flag.DurationVar(&o.every, "every", 2*time.Second, "time between two new pods")
	duration := flag.Duration("for", 0, "how long to run; 0: until Ctrl-C")
	flag.Parse()
	if err := tryFor(*duration, o); err != nil {
		fmt.Fprintln(os.Stderr, "try:", err)
		os.Exit(1)
	}
}

// tryFor runs until the duration, if there is one, has passed, or a signal comes.
func tryFor(duration time.Duration, o options) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, duration)
		defer cancel()
	}
	return try(ctx, o, os.Stdout)
}

type options struct{ every time.Duration }

// try runs until ctx ends.
func try(ctx context.Context, o options, out io.Writer) error {
	return program.Run(ctx, func(t testing.TB) {
		c := newCluster(t)
		kubeconfig := c.servers[0].Kubeconfig("a-token")
		kubectl := startProxy(t, kubectlCommand, kubeconfig)
		relay, admin := startRelay(t, kubeconfig, len(c.servers))
		fmt.Fprintf(out, introduction, relay, admin)
		c.live(ctx, o.every, &watch{url: kubectl + defaultPods}, &watch{url: relay + allPods}, out)
	})
}

const introduction = `
kuberelay serves %[1]s, in front of three API servers. They are fakes
that this program runs: to see a real cluster, run make demo.

In another terminal:

  curl %[1]s/api/v1/namespaces/default/pods
  curl -N '%[1]s/api/v1/pods?watch=true'
  kubectl --server=%[1]s get pods --watch

Or open the status page, %[2]s/

Below are two watches, through kubectl proxy and through kuberelay. Both have
the same kubeconfig, which names API server 1. Ctrl-C ends everything.

`
