package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

func main() {
	if err := command(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "storm:", err)
		os.Exit(1)
	}
}

func command(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("storm", flag.ExitOnError)
	o := options{kinds: clumsies, ways: ways}
	seed := flags.Uint64("seed", 0, "run this seed alone, with all that happened")
	first := flags.Uint64("first", 1, "first seed")
	duration := flags.Duration("duration", 30*time.Minute, "how long to go on with further seeds")
	flags.DurationVar(&o.duration, "each", 20*time.Second, "how long each seed's storm lasts")
	flags.IntVar(&o.clients, "clients", 8, "hostile clients at a time")
	flags.StringVar(&o.binary, "kuberelay", "", "binary to test; default: one that is built with the race detector")
	only := flags.String("only", "", "kinds of clients and ways of API servers to have, as parts of their names, by comma")
	without := flags.String("without", "", "kinds and ways not to have")
	_ = flags.Parse(args) // it exits
	o.choose(*only, *without)

	dir, err := os.MkdirTemp("", "kuberelay-storm-build-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if o.binary == "" {
		o.binary = filepath.Join(dir, "kuberelay")
		fmt.Println("building kuberelay with the race detector (a first build takes minutes)")
		if err := build(ctx, o.binary); err != nil {
			return err
		}
	}
	if *seed != 0 {
		*first, *duration = *seed, 0
	}
	return o.seeds(ctx, *first, *duration, *duration >= longRun, func(format string, args ...any) { fmt.Printf(format+"\n", args...) })
}

// longRun is a run that has time for everything that a storm consists of. One in
// which something of that did not happen has failed.
const longRun = 5 * time.Minute

// choose narrows the tables.
func (o *options) choose(only, without string) {
	match := func(list, name string) bool {
		return slices.ContainsFunc(strings.Split(list, ","), func(part string) bool { return part != "" && strings.Contains(name, part) })
	}
	kinds := func(c clumsy) bool { return match(without, c.name) }
	how := func(w *way) bool { return match(without, w.name) }
	o.kinds, o.ways = slices.DeleteFunc(slices.Clone(o.kinds), kinds), slices.DeleteFunc(slices.Clone(o.ways), how)
	if k := slices.DeleteFunc(slices.Clone(o.kinds), func(c clumsy) bool { return !match(only, c.name) }); len(k) > 0 {
		o.kinds = k
	}
	if w := slices.DeleteFunc(slices.Clone(o.ways), func(w *way) bool { return !match(only, w.name) }); len(w) > 0 {
		o.ways = w
	}
}

// program is the package of what is tested.
const program = "github.com/kuberelay/kuberelay/cmd/kuberelay"

// build builds the program, with the race detector where there is the C compiler that
// it needs.
func build(ctx context.Context, output string) error {
	args := []string{"build", "-ldflags=-w", "-o", output, program}
	cmd := exec.CommandContext(ctx, "go", "env", "CC")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=1")
	compiler, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("go env CC: %w", err)
	}
	if name := strings.Fields(string(compiler) + " none"); hasProgram(name[0]) {
		args = slices.Insert(args, 1, "-race")
	} else {
		fmt.Printf("no C compiler (%s): building WITHOUT the race detector; install gcc to have it\n", name[0])
	}
	cmd = exec.CommandContext(ctx, "go", args...)
	cmd.Env = os.Environ()
	if args[1] == "-race" {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
	}
	if said, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, said)
	}
	return nil
}

func hasProgram(name string) bool {
	_, err := exec.LookPath(name)
	return err == nil
}

// seeds runs one seed after the other until the time is up, at least one. With all,
// everything that a storm consists of has to happen.
func (o options) seeds(ctx context.Context, first uint64, duration time.Duration, all bool, p func(format string, args ...any)) error {
	begin, counts := time.Now(), newTally()
	passed, failed := 0, 0
	var found []string
	var answers, right, refused int64
	for seed := first; seed == first || time.Since(begin) < duration; seed++ {
		start := time.Now()
		s, err := run(ctx, o, seed, counts)
		if err != nil {
			return fmt.Errorf("seed %d: %w", seed, err)
		}
		answers, right, refused = answers+s.answers.Load(), right+s.right.Load(), refused+s.refused.Load()
		verdict := "ok"
		if passed++; len(s.findings) > 0 {
			verdict, passed, failed = fmt.Sprintf("%d findings", len(s.findings)), passed-1, failed+1
		}
		p("seed %d: %s after %.0f s: %d requests, %d of them innocent: %d answered right, %d refused", seed, verdict,
			time.Since(start).Seconds(), s.ledger.next.Load(), s.answers.Load(), s.right.Load(), s.refused.Load())
		if len(s.findings) > 0 {
			s.report(p)
			found = append(found, fmt.Sprintf("seed %d: %s: %.300s", seed, s.findings[0].kind, s.findings[0].text))
		}
	}
	p("%s", counts)
	p("%d innocent requests in %v on %d cores: %d answered right, %d refused for want of an API server", answers, time.Since(begin).Round(time.Second), runtime.NumCPU(), right, refused)
	if missing := counts.missing(o); all && failed == 0 && len(missing) > 0 {
		p("FOUND: this run shows nothing of: %s", strings.Join(missing, "; "))
		failed++
	}
	p("%d passed, %d failed", passed, failed)
	if failed > 0 {
		return fmt.Errorf("%d of %d seeds found something\n%s", failed, passed+failed, strings.Join(found, "\n"))
	}
	return nil
}
