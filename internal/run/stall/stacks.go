package stall

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
)

// maxDump bounds the size of the runtime's stack dump. It fits roughly ten thousand goroutines.
const maxDump = 16 << 20

// Stacks summarises the stacks of all goroutines in at most limit bytes, for a log.
// Goroutines at the same place share one entry, and those that wait for a lock come
// first. The text has functions and lines but no values, and so no secrets.
func Stacks(limit int) string {
	buffer := make([]byte, 256<<10)
	for {
		n := runtime.Stack(buffer, true)
		if n < len(buffer) || len(buffer) >= maxDump {
			return summary(string(buffer[:n]), limit)
		}
		buffer = make([]byte, 4*len(buffer))
	}
}

// stackGroup is a stack that one or more goroutines have.
type stackGroup struct {
	count int
	state string // of the first goroutine, such as "sync.Mutex.Lock, 3 minutes"
	calls string // one a line, the innermost first
}

var (
	header = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^goroutine \d+.*\[(.*)\]:$`) })
	// A line of code is indented and ends in an offset, which is left out,
	// because it may differ between goroutines at the same place.
	offset = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(` \+0x[0-9a-f]+$`) })
)

// summary shortens a dump from the runtime.
func summary(dump string, limit int) string {
	groups := map[string]*stackGroup{}
	total := 0
	for one := range strings.SplitSeq(dump, "\n\n") {
		first, rest, _ := strings.Cut(strings.TrimSpace(one), "\n")
		m := header().FindStringSubmatch(first)
		if m == nil {
			continue // cut off
		}
		total++
		calls := outline(rest)
		if groups[calls] == nil {
			groups[calls] = &stackGroup{state: m[1], calls: calls}
		}
		groups[calls].count++
	}
	order := make([]*stackGroup, 0, len(groups))
	for _, p := range groups {
		order = append(order, p)
	}
	slices.SortFunc(order, func(a, b *stackGroup) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.count, b.count), cmp.Compare(a.calls, b.calls))
	})
	var b strings.Builder
	fmt.Fprintf(&b, "%d goroutines in %d places", total, len(order))
	for i, p := range order {
		entry := fmt.Sprintf("\n\n%d × [%s]\n%s", p.count, p.state, p.calls)
		if b.Len()+len(entry) > limit-40 {
			fmt.Fprintf(&b, "\n\nand %d more places", len(order)-i)
			break
		}
		b.WriteString(entry)
	}
	return b.String()
}

// rank puts goroutines that wait for a lock first: one of them may be
// deadlocked.
func (p *stackGroup) rank() int {
	if strings.HasPrefix(p.state, "sync.") && !strings.HasPrefix(p.state, "sync.WaitGroup") {
		return 0
	}
	return 1
}

// outline leaves out arguments, which are addresses, and joins each function with
// its line.
func outline(stack string) string {
	var b strings.Builder
	for line := range strings.SplitSeq(stack, "\n") {
		if code, indented := strings.CutPrefix(line, "\t"); indented {
			b.WriteString(" " + offset().ReplaceAllString(code, ""))
			continue
		}
		if b.Len() > 0 {
			b.WriteByte('\n')
		}
		if end := strings.LastIndexByte(line, '('); end > 0 && !strings.HasPrefix(line, "created by ") {
			line = line[:end]
		}
		line, _, _ = strings.Cut(line, " in goroutine ")
		b.WriteString("  " + line)
	}
	return b.String()
}
