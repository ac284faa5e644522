package logs

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/proxy/stream"
)

var seeds = flag.Int("seeds", 500, "how many logs are followed")

// The client gets the bytes of a direct read, each when it would get it directly; or it gets
// their beginning, and an unclean end. -run=/17$ repeats one seed.
func TestAClientGetsTheBytesOfADirectReadOrAnUncleanEnd(t *testing.T) {
	var (
		mu                     sync.Mutex
		ran, complete, resumed int // guarded by mu
		all                    sync.WaitGroup
	)
	slots := make(chan struct{}, 16) // a reader mostly waits for its inotify instance to close
	for seed := range *seeds {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			t.Run(strconv.Itoa(seed), func(t *testing.T) {
				c := newClient(t, seed)
				whole := c.follow()
				mu.Lock()
				defer mu.Unlock()
				if ran++; whole {
					complete, resumed = complete+1, resumed+c.losses
				}
			})
		})
	}
	all.Wait()
	t.Logf("%d of %d logs came whole, although %d API servers were lost", complete, ran, resumed)
	if ran > 100 && (complete < ran/2 || resumed < ran/2) {
		t.Error("too few to prove anything")
	}
}

// client follows one log.
type client struct {
	t       *testing.T
	r       *rand.Rand
	entries []entry
	known   int // entries that exist when it begins
	now     time.Time
	query   string
	direct  []string // the kubelet's writes without kuberelay

	log    *stream.Log
	got    string
	losses int
}

func newClient(t *testing.T, seed int) *client {
	t.Helper()
	c := &client{t: t, r: rand.New(rand.NewPCG(uint64(seed), 0))}
	for c.entries == nil || c.ambiguous() {
		c.entries = newEntries(c.r)
		c.known = c.written(0)
		c.now = c.entries[max(0, c.known-1)].at
		c.query = "container=c&follow=true"
		if c.r.IntN(3) == 0 {
			c.query += "&tailLines=" + strconv.Itoa(c.r.IntN(6))
		}
		switch since := c.r.IntN(8); c.r.IntN(4) {
		case 0:
			c.query += "&sinceSeconds=" + strconv.Itoa(1+since)
		case 1:
			c.query += "&sinceTime=" + url.QueryEscape(c.now.Add(time.Duration(2-since)*time.Second).Format(time.RFC3339))
		}
		if c.r.IntN(4) == 0 {
			c.query += "&timestamps=true"
		}
	}
	c.direct = readLog(t, c.entries, c.known, options(t, c.query, c.now))
	c.log = stream.NewLog(c.query)
	return c
}

// written returns how many entries exist at some later time, no fewer than least. Those
// with one stamp are written at once.
func (c *client) written(least int) int {
	n := least + c.r.IntN(1+c.r.IntN(1+len(c.entries)-least))
	for n > 0 && n < len(c.entries) && c.entries[n].at.Equal(c.entries[n-1].at) {
		n++
	}
	return n
}

// ambiguous reports whether the time that was asked for falls where an answer does not show
// which of its bytes are time stamps: before the rest of a line that begins as a stamp does,
// or between two entries that are out of order. See docs/adr/0009.
func (c *client) ambiguous() bool {
	since := options(c.t, c.query, c.now).Since
	for i, e := range c.entries[1:] {
		before := c.entries[i]
		if e.at.Before(since) && !before.at.Before(since) ||
			before.part() && before.at.Before(since) && !e.at.Before(since) && e.text[0] >= '0' && e.text[0] <= '9' {
			return true
		}
	}
	return false
}

// follow reads from one API server after the other, and reports whether the log ends cleanly.
func (c *client) follow() (clean bool) {
	for known := c.known; ; c.losses++ {
		query, ok := c.log.Query(c.now)
		if !ok {
			c.mayEnd(known, query)
			return false
		}
		answer := readLog(c.t, c.entries, known, options(c.t, query, c.now))
		left := len(strings.Join(answer, ""))
		lost := c.r.IntN(3) > 0
		if lost {
			left = c.r.IntN(left + 1)
		}
		c.log.Answer("text/plain", "")
		unsent, err := c.read(answer, left, lost)
		switch {
		case errors.Is(err, stream.ErrPlain):
			c.t.Fatalf("a kubelet's stamps are not recognised: %s", c)
		case err != nil, !lost && !c.log.Settled():
			c.mayEnd(known, query)
			return false
		case !lost:
			if c.got != strings.Join(c.direct, "") {
				c.t.Errorf("a clean end without all bytes: %s", c)
			}
			return true
		}
		known = c.written(max(known, len(c.entries)-unsent))
	}
}

// read passes the first bytes of an answer in pieces of any size, and returns how many of its
// writes have not begun. All answers end with the same writes as the direct one.
func (c *client) read(answer []string, left int, lost bool) (unsent int, err error) {
	var held []byte
	pass := func(p string, over bool) error {
		buf := slices.Concat(held, []byte(p))
		send, rest, err := c.log.Pass(buf, over)
		c.got, held = c.got+string(send), buf[len(buf)-rest:]
		if !strings.HasPrefix(strings.Join(c.direct, ""), c.got) {
			c.t.Fatalf("other bytes than directly: %s", c)
		}
		return err
	}
	for i, write := range answer {
		unsent = len(answer) - i - 1
		whole := len(write) <= left
		write = write[:min(len(write), left)]
		for left -= len(write); write != ""; {
			n := 1 + c.r.IntN(len(write))
			if err := pass(write[:n], false); err != nil {
				return unsent, err
			}
			write = write[n:]
		}
		if !whole {
			return unsent, nil
		}
		if due := strings.Join(c.direct[:max(0, len(c.direct)-unsent)], ""); c.log.Settled() && len(c.got) < len(due) {
			c.t.Fatalf("%q is withheld: %s", due[len(c.got):], c)
		}
	}
	if lost {
		return 0, nil
	}
	return 0, pass("", true)
}

// mayEnd fails unless the manual names a reason for an unclean end.
func (c *client) mayEnd(known int, query string) {
	o := options(c.t, c.query, c.now)
	rotated := known > 0 && c.entries[known-1].file != c.entries[max(0, c.known-1)].file || c.known == 0 && known > 0 && c.entries[known-1].file > 0
	stamps := 0 // different ones, of the lines that the client has the beginning of
	o.Timestamp = true
	var latest time.Time
	had := len(c.got)
	for i, write := range readLog(c.t, c.entries, c.known, o) {
		stamp, _, _ := strings.Cut(write, " ")
		at, err := time.Parse(time.RFC3339Nano, stamp)
		begins := i == 0 && err == nil || i > 0 && strings.HasSuffix(c.direct[i-1], "\n")
		if had -= len(c.direct[i]); had >= 0 && begins && at.After(latest) {
			stamps, latest = stamps+1, at
		}
	}
	within := o.TailLines != nil || slices.ContainsFunc(c.entries, entry.part) && !o.Since.IsZero()
	if !rotated && stamps > 1 || !rotated && stamps == 1 && !within {
		c.t.Errorf("the log ends at %q without a reason: %s", query, c)
	}
}

func (c *client) String() string {
	var file strings.Builder
	for i, e := range c.entries {
		fmt.Fprintf(&file, "%3d, file %d: %.100q\n", i, e.file, e.String())
	}
	return fmt.Sprintf("%s after %d entries; %d servers were lost\ngot  %q\nwant %q\n%s", c.query, c.known, c.losses, c.got, strings.Join(c.direct, ""), &file)
}
