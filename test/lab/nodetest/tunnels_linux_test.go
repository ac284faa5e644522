package nodetest

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// readSlowly reads until the end, or until a limit, at so many bytes a second.
func readSlowly(r io.Reader, limit, rate int64) (total int64) {
	for began := time.Now(); total < limit; time.Sleep(time.Until(began.Add(time.Duration(total) * time.Second / time.Duration(rate)))) {
		n, err := io.CopyN(io.Discard, r, min(rate/20, limit-total))
		if total += n; err != nil {
			break
		}
	}
	return total
}

// transfer is output that is read more slowly than it is written, for longer than kubectl's five
// seconds between two pings.
type transfer struct {
	route      route
	verb       string
	spdy       bool
	size, rate int64
}

func (tr transfer) String() string {
	return fmt.Sprintf("%s of %d MB over %s, %s", tr.verb, tr.size/1e6, map[bool]string{true: "SPDY", false: "WebSocket"}[tr.spdy], tr.route.name)
}

// run returns how many bytes the client got, and whether it had the right exit code.
func (tr transfer) run(t *testing.T, pod string) (got int64, rightCode bool) {
	dump, code, fifo := fmt.Sprintf("head -c %d /dev/zero", tr.size), 0, t.TempDir()+"/fifo"
	args := []string{"attach", "--quiet", "--stdin", pod}
	switch tr.verb {
	case "exec":
		args, code = []string{"exec", pod, "--", "sh", "-c", dump + "; exit 3"}, 3
	case "cp":
		args = []string{"cp", pod + ":/share/dump", fifo}
	}
	cmd := tr.route.kubectl(t, args...)
	if tr.spdy {
		cmd.Env = append(cmd.Env, overSPDY)
	}
	var output io.ReadCloser
	var err error
	if tr.verb == "cp" {
		check(t, syscall.Mkfifo(fifo, 0o600))
	} else {
		output, err = cmd.StdoutPipe()
		check(t, err)
	}
	input, err := cmd.StdinPipe()
	check(t, err)
	// This is for an attach. containerd connects its output last, and drops the output that it still
	// has when the container ends.
	io.WriteString(input, "sleep 2; "+dump+"; exec sleep 6\n")
	check(t, cmd.Start())
	if tr.verb == "cp" {
		output, err = os.Open(fifo)
		check(t, err)
		defer output.Close()
	}
	got = readSlowly(output, 2*tr.size, tr.rate)
	return got, exitCode(cmd.Wait()) == code
}

func TestASlowReaderGetsEveryByteAndTheExitStatus(t *testing.T) {
	t.Parallel()
	const size, rate = 2_000_000, 200_000
	check(t, os.WriteFile(shared("dump"), make([]byte, size), 0o600))
	pods := []lab.Pod{{Name: "db", Script: "sleep 1000"}}
	var transfers []transfer
	routes := []route{direct(), proxy(t), serve(t, "127.0.0.1:8441", "")}
	if !testing.Short() {
		routes = append(routes, relay(t))
	}
	for _, r := range routes {
		for _, spdy := range []bool{false, true} {
			for _, verb := range sized([]string{"exec"}, []string{"exec", "attach", "cp"}) {
				transfers = append(transfers, transfer{r, verb, spdy, size, rate})
			}
		}
		if !testing.Short() { // more than the buffers on the way hold
			transfers = append(transfers, transfer{r, "exec", true, 20 * size, 8 * rate})
		}
	}
	podOf := slices.Repeat([]string{"db"}, len(transfers))
	for i, tr := range transfers {
		if tr.verb == "attach" {
			podOf[i] = fmt.Sprint("attach-", i)
			pods = append(pods, lab.Pod{Name: podOf[i], Script: "exec sh", Stdin: true})
		}
	}
	check(t, cluster.Node.Run(step(t), pods...))
	var all sync.WaitGroup
	for i, tr := range transfers {
		all.Go(func() {
			t.Run(strings.ReplaceAll(tr.String(), ",", ""), func(t *testing.T) {
				got, rightCode := tr.run(t, podOf[i])
				if t.Logf("%s: %d bytes; the right exit code: %t", tr, got, rightCode); tr.route.name != "direct" && (got != tr.size || !rightCode) {
					t.Errorf("want %d bytes and the command's exit code", tr.size)
				}
			})
		})
	}
	all.Wait()
}
