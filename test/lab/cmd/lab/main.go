// Lab runs a real Kubernetes control plane on this machine, and
// commands one that runs already.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/kuberelay/kuberelay/test/lab"
	"github.com/kuberelay/kuberelay/test/lab/internal/control"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	dir, err := control.DefaultDir()
	if err != nil {
		return err
	}
	flags := flag.NewFlagSet("lab", flag.ContinueOnError)
	flags.SetOutput(stderr)
	var opts lab.Options
	flags.StringVar(&opts.Dir, "dir", dir, "directory of the lab")
	flags.IntVar(&opts.Servers, "servers", 3, "number of API servers")
	flags.IntVar(&opts.Nodes, "nodes", 2, "number of nodes")
	flags.Func("version", "version of Kubernetes, or one for each server: 1.34,1.33 (default $"+lab.VersionVariable+", that of $KUBEBUILDER_ASSETS, or "+lab.KubernetesVersion+")", func(list string) error {
		opts.Versions = strings.Split(list, ",")
		return nil
	})
	flags.StringVar(&opts.EtcdVersion, "etcd", "", "version of etcd from conda-forge, such as 3.4.16 (default $"+lab.EtcdVariable+", or a current one)")
	flags.Usage = func() {
		fmt.Fprint(stderr, usage())
		flags.PrintDefaults()
	}
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return nil
		}
		return err
	}
	if opts.Dir, err = filepath.Abs(opts.Dir); err != nil {
		return err
	}
	opts.Log = stderr
	switch client := control.NewClient(opts.Dir); flags.Arg(0) {
	case "":
		return serve(ctx, opts, stdout)
	case "build":
		return lab.Obtain(ctx, opts)
	case "upgrade":
		if flags.NArg() != 3 {
			return errors.New("give a server and a version, as in: lab upgrade 1 1.34")
		}
		return client.Do(ctx, "upgrade", flags.Arg(1)+"@"+flags.Arg(2))
	case "status":
		status, err := client.Status(ctx)
		if err != nil {
			return err
		}
		status.Print(stdout)
		return nil
	case "log":
		return client.Log(ctx, strings.Join(flags.Args()[1:], " "))
	default:
		if flags.NArg() != 2 {
			return fmt.Errorf("give an action and a server, as in: lab kill 1\n%s", usage())
		}
		return client.Do(ctx, flags.Arg(0), flags.Arg(1))
	}
}

func usage() string {
	var b strings.Builder
	b.WriteString("usage: lab [flags]          run a lab until Ctrl-C\n" +
		"       lab [flags] build    only obtain its programs, if they are not cached\n" +
		"       lab [flags] status   show its servers\n" +
		"       lab [flags] log TEXT append a line to the pods' log\n" +
		"       lab [flags] upgrade N VERSION\n" +
		"                            restart server N as another version\n" +
		"       lab [flags] ACTION N do something to server N (0, 1, …) or to etcd:\n")
	for _, a := range control.Actions {
		fmt.Fprintf(&b, "         %-10s %s\n", a.Name, a.Help)
	}
	return b.String()
}

// serve runs a lab until ctx ends.
func serve(ctx context.Context, opts lab.Options, stdout io.Writer) (err error) {
	l, err := lab.Start(ctx, opts)
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := l.Close(); err == nil {
			err = closeErr
		}
	}()
	if err := l.CreatePod(ctx, "demo"); err != nil {
		return err
	}
	control.StatusOf(l).Print(stdout)
	fmt.Fprintf(stdout, `
There is no scheduler and no controller manager: Deployments create no pods, and the ClusterRole view is empty.
Try:
  export KUBECONFIG=%s
  %s get nodes,pods -o wide
  %[2]s exec demo -- uname -a
  %[3]s kill 1        (or: %[4]s; for all: --help)
  %[3]s restart 1
Ctrl-C ends the lab.
`, l.Kubeconfig(), l.Paths.Kubectl, control.Command(opts.Dir), "stop, cont, blackhole, heal, status")
	return control.Serve(ctx, l, nil)
}
