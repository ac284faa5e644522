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
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
)

// config is what the flags say.
type config struct {
	kuberelay, kubectl string
	before             string // an earlier kuberelay: a revision, then its binary
	only, with         []string
	rounds             int
	patience           time.Duration
	duration, warmUp   time.Duration
	origins            int
	check              bool
	maxGrowth          float64
	maxRSS             float64 // MiB
	watches            int
	soak, scale        bool
	overhead           bool
	connections        bool
	rate               int // requests a second of the soak
	json, page         string
	profile            string // file for a CPU profile
}

const (
	shortestDuration = 100 * time.Millisecond
	// quietTime is how long a process is left alone before its memory is read, or before it has
	// probed many upstreams.
	quietTime = 1500 * time.Millisecond
)

func main() { os.Exit(command(os.Args[1:])) }

// command runs one of the four programs, and returns its exit status.
func command(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	klog.SetLogger(logr.Discard()) // Kubernetes' libraries log an error at the end of each shell
	var err error
	switch {
	case len(args) > 0 && args[0] == "origin":
		err = runOrigin(args[1:])
	case len(args) > 0 && args[0] == "bare":
		err = runBare(ctx, args[1:])
	case len(args) > 0 && args[0] == "load":
		err = runLoad(args[1:])
	default:
		err = run(ctx, args)
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 2
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	return 0
}

func parseFlags(args []string) (config, error) {
	var c config
	var parts []string
	for _, p := range c.parts() {
		parts = append(parts, p.name)
	}
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.StringVar(&c.kuberelay, "kuberelay", "", "kuberelay `binary` (default: built from ./cmd/kuberelay)")
	fs.StringVar(&c.kubectl, "kubectl", "", "kubectl `binary` (default: the lab's, else the one in PATH, else built from test/lab/components)")
	fs.StringVar(&c.before, "before", "", "an earlier kuberelay to compare with: a git `revision`, or a binary")
	fs.Func("only", "the `parts` to run, comma-separated (default: all): "+strings.Join(parts, ", "), someOf(parts, &c.only))
	fs.Func("half", "like -only with the `first` or the second half of the parts", func(which string) error {
		half, ok := map[string][]string{"first": parts[:len(parts)/2], "second": parts[len(parts)/2:]}[which]
		if !ok {
			return errors.New("give first or second")
		}
		c.only = append(c.only, half...)
		return nil
	})
	fs.Func("with", "further `proxies` for every part, comma-separated: "+strings.Join(candidates, ", "), someOf(candidates, &c.with))
	fs.IntVar(&c.rounds, "rounds", 5, "rounds that each part has at least; slow parts have fewer")
	fs.DurationVar(&c.patience, "patience", time.Minute, "how long a part may go on with further rounds, until its ratios are precise")
	fs.DurationVar(&c.duration, "duration", 600*time.Millisecond, "of one measurement (with wrk three times that, in whole seconds; for a steady load five times), or of the soak")
	fs.DurationVar(&c.warmUp, "warm-up", 200*time.Millisecond, "before each measurement")
	fs.IntVar(&c.origins, "origins", 3, "origins; kubectl proxy can use only the first")
	fs.BoolVar(&c.check, "check", false, "exit with status 1 when a limit is exceeded")
	fs.Float64Var(&c.maxGrowth, "max-growth", 1.1, "limit of kuberelay's cost of a request, connection, watch, event or credential command relative to that of -before")
	fs.Float64Var(&c.maxRSS, "max-rss", 60, "limit of kuberelay's peak resident memory in the part get, MiB")
	fs.IntVar(&c.watches, "watches", 2000, "watches that are open at once")
	fs.BoolVar(&c.soak, "soak", false, "instead of measuring, look for leaks and wrong answers for -duration")
	fs.BoolVar(&c.scale, "scale", false, "instead of comparing proxies, fail if ten times the size takes over 15 times the CPU time")
	fs.BoolVar(&c.overhead, "overhead", false, "instead of comparing proxies, limit the CPU time of whole commands and of a large team; needs -before")
	fs.BoolVar(&c.connections, "connections", false, "instead of comparing proxies, limit the CPU time of a new connection; needs -before")
	fs.IntVar(&c.rate, "rate", 500, "requests a second of the soak")
	fs.StringVar(&c.json, "json", "", "write all measurements to this `file`; with -only, its other parts are kept")
	fs.StringVar(&c.page, "page", "", "replace the tables in this Markdown `file` (docs/performance.md), and the picture beside it; lower the limits that the figures allow")
	fs.StringVar(&c.profile, "profile", "", "instead of measuring, write a CPU profile of kuberelay to this `file`")
	fs.SetOutput(io.Discard) // the caller prints errors
	if err := fs.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			fs.SetOutput(os.Stderr)
			fs.Usage()
		}
		return c, err
	}
	if fs.NArg() > 0 {
		return c, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	}
	if c.rounds < 1 || c.origins < 1 || c.rate < 1 || c.watches < 2 || c.duration < shortestDuration {
		return c, errors.New("-rounds, -origins and -rate have to be at least 1, -watches at least 2, -duration at least 100ms")
	}
	if c.overhead && c.before == "" {
		return c, errors.New("-overhead needs -before, which make suite NAME=overhead gives")
	}
	if c.connections && c.before == "" {
		return c, errors.New("-connections needs -before, which make suite NAME=connections gives")
	}
	if c.page != "" { // before the run, which takes minutes
		if len(c.only) > 0 && c.json == "" {
			return c, errors.New("-page replaces the figures of all parts: run it without -only, or with -json and a file that has the other parts")
		}
		if _, _, err := readPage(c.page); err != nil {
			return c, err
		}
	}
	return c, nil
}

// someOf parses a flag that lists some of the known names.
func someOf(known []string, names *[]string) func(string) error {
	return func(list string) error {
		for name := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
			if !slices.Contains(known, name) {
				return fmt.Errorf("%q is not one of %s", name, strings.Join(known, ", "))
			}
			*names = append(*names, name)
		}
		return nil
	}
}

func run(ctx context.Context, args []string) (err error) {
	cfg, err := parseFlags(args)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "kuberelay-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	if err := findPrograms(ctx, &cfg, dir); err != nil {
		return err
	}
	if inNamespace() {
		link, err := openLink(ctx, cfg.selected()[0].linkRate)
		if err != nil {
			return err
		}
		defer link.Close()
	}
	origins, err := startOrigins(ctx, dir, max(cfg.origins, manyOrigins))
	if err != nil {
		return err
	}
	defer origins.stop()
	env := environment{config: cfg, dir: dir, kubeconfig: filepath.Join(dir, "kubeconfig"), origin: origins}
	if err := env.writeKubeconfig(); err != nil {
		return err
	}
	switch {
	case cfg.profile != "":
		return runProfile(ctx, env)
	case cfg.scale:
		return runScale(ctx, env, os.Stdout)
	case cfg.overhead:
		return runOverhead(ctx, env, os.Stdout)
	case cfg.connections:
		return runConnections(ctx, env, os.Stdout)
	case cfg.soak:
		return runSoak(ctx, env, os.Stdout)
	}
	return compare(ctx, env, os.Stdout)
}

// progress shows one line at a time on a terminal, and all of them elsewhere.
func progress(format string, args ...any) {
	if info, err := os.Stderr.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
		fmt.Fprintf(os.Stderr, "\r\x1b[K"+format, args...)
		return
	}
	if format != "" {
		fmt.Fprintf(os.Stderr, format+"\n", args...)
	}
}
