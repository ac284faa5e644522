// Command try shows kuberelay at work within a minute, in front of three fake API servers. First it kills
// servers under kuberelay proxy and kubectl proxy. Then it runs two hosts of kuberelay serve.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/program"
)

func main() {
	actAsProxy()
	o := options{system: runtime.GOOS}
	flag.DurationVar(&o.every, "every", time.Second, "time between two new pods")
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
	if err := try(ctx, o, os.Stdout); ctx.Err() == nil {
		return err
	}
	return nil // an interrupted step has not failed
}

type options struct {
	every  time.Duration
	system string // a value of GOOS
}

// try runs until ctx ends.
func try(ctx context.Context, o options, out io.Writer) error {
	return program.Run(ctx, func(t testing.TB) {
		c := newCluster(t)
		kubeconfig := c.servers[0].Kubeconfig("a-token")
		kubectl := startProxy(t, kubectlCommand, kubeconfig)
		relay := startRelay(t, kubeconfig, len(c.servers))
		fmt.Fprint(out, introduction)
		c.failOver(ctx, o.every, &watch{url: kubectl + defaultPods}, &watch{url: relay.url + allPods}, out)
		if ctx.Err() != nil {
			return
		}
		if o.system == "linux" {
			showHosts(t, c, out)
		} else {
			fmt.Fprintln(out, "\nThe rest needs kuberelay serve, which runs only on Linux.")
		}
		fmt.Fprintf(out, conclusion, relay.url, relay.admin)
		<-ctx.Done()
	})
}

const introduction = `
This program runs three fake API servers. To see a real cluster, run make demo.

First, a failover. Below are two watches, through kubectl proxy and through
kuberelay proxy. Both have the same kubeconfig, which names API server 1.

`

const conclusion = `
kuberelay proxy needs no token. Its status page is %[2]s/

  curl %[1]s/api/v1/namespaces/default/pods
  kubectl --server=%[1]s get pods

Ctrl-C ends everything.
`
