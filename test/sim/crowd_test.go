//go:build slow

package sim

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

// batch is how many seeds a process runs.
const batch = 100

// crowd runs seeds in child processes with one processor each: worlds are independent, and a run is most
// repeatable on a single processor. If a world ends its process, crowd starts another.
type crowd struct {
	t *testing.T

	mu   sync.Mutex
	sum  *summary // guarded by mu
	next int      // guarded by mu; how many seeds have been given out
	over bool     // guarded by mu
}

func (c *crowd) run() {
	var all sync.WaitGroup
	for range *workers {
		all.Go(func() {
			for from, count := c.take(); count > 0; from, count = c.take() {
				for count > 0 && !c.ended() {
					done := c.process(from, count)
					from, count = from+uint64(done), count-done
				}
			}
		})
	}
	all.Wait()
}

// take gives out seeds.
func (c *crowd) take() (from uint64, count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	from, count = *first+uint64(c.next), min(batch, *seeds-c.next)
	c.next += count
	return from, count
}

func (c *crowd) ended() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.over
}

// process runs seeds in another process. It returns how many of them are done.
func (c *crowd) process(from uint64, count int) (done int) {
	command := self("^TestSeeds$", fmt.Sprintf("-seed=%d", from), fmt.Sprintf("-seeds=%d", count), fmt.Sprintf("-stop=%t", *stop))
	output, err := command.StderrPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		c.t.Error(err)
		return count
	}
	part, still := c.follow(output)
	err = command.Wait()
	ended, _ := errors.AsType[*exec.ExitError](err)
	c.mu.Lock()
	defer c.mu.Unlock()
	done = count
	if part.seeds == 0 { // the process ended before it printed its summary
		part.failed = 1
		if still >= from {
			done = int(still-from) + 1
		}
		if ended == nil || ended.ExitCode() != exitStandstill {
			fmt.Fprintf(os.Stderr, "seeds %d to %d: the process has ended: %v\n", from, from+uint64(count)-1, err)
		}
		part.seeds = done
	}
	if c.sum.failed == 0 {
		c.sum.first = part.first
	}
	c.sum.seeds, c.sum.good, c.sum.unsure, c.sum.failed = c.sum.seeds+part.seeds, c.sum.good+part.good, c.sum.unsure+part.unsure, c.sum.failed+part.failed
	c.sum.relayed, c.sum.twoHops = c.sum.relayed+part.relayed, c.sum.twoHops+part.twoHops
	c.over = c.over || *stop && c.sum.failed > 0
	fmt.Fprintln(os.Stderr, c.sum)
	return done
}

// follow copies a child's output, except for the summary. still is the seed whose stuck world ended the child.
func (c *crowd) follow(output io.Reader) (part summary, still uint64) {
	lines := bufio.NewScanner(output)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var s summary
		if n, _ := fmt.Sscanf(lines.Text(), summaryForm, &s.seeds, &s.from, &s.relayed, &s.twoHops, &s.good, &s.unsure, &s.failed); n == 7 {
			s.first = part.first
			part = s
			continue
		}
		if part.first == 0 && found.MatchString(lines.Text()) {
			_, _ = fmt.Sscanf(lines.Text(), "seed %d", &part.first)
		}
		if strings.Contains(lines.Text(), " standstill: ") {
			_, _ = fmt.Sscanf(lines.Text(), "seed %d", &still)
		}
		fmt.Fprintln(os.Stderr, lines.Text())
	}
	return part, still
}

// self returns a command that runs one test of this test binary.
func self(test string, args ...string) *exec.Cmd {
	command := exec.Command(os.Args[0], append([]string{"-test.run=" + test, "-test.timeout=2h"}, args...)...)
	command.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400")
	return command
}

// attached connects a command's output to that of this process.
func attached(command *exec.Cmd) *exec.Cmd {
	command.Stdout, command.Stderr = os.Stderr, os.Stderr
	return command
}
