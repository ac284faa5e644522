package playback

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/kuberelay/kuberelay/internal/recording/emulator"
)

// Player says how a recording is played.
type Player struct {
	Speed     float64       // 1: as it happened; more than 0
	IdleLimit time.Duration // the longest pause, before Speed applies; 0: no limit
	From      time.Duration // earlier output is written at once
	// Width and Height are the size of the terminal; 0 if the output is not a terminal.
	Width, Height int
	// Early receives a warning if the terminal is known to be too small before any output. If Early is nil,
	// the warning becomes a note.
	Early io.Writer
}

// longestPause keeps the time of a damaged event from overflowing.
const longestPause = 365 * 24 * time.Hour

// Play replays a recording's output with its original timing, and passes only text and sequences that draw
// on the screen. It returns nil when ctx ends. It always restores the terminal's state.
func (p Player) Play(ctx context.Context, out io.Writer, c *Cast) error {
	filter := emulator.Filter{KeepColumn: c.tty && p.Width > 0}
	defer func() { _, _ = out.Write(filter.Restore()) }() // a closed output needs no restoring
	margin := emulator.Margin{Width: p.Width}
	fitted := p.Width > 0 && c.hasTerminal()
	if fitted {
		margin.Resize(c.size.width, c.size.height)
	}
	var largest, told size
	defer func() {
		if text := p.tooSmall(largest); text != "" && largest != told {
			c.note("%s", text)
		}
	}()
	due := time.Now()
	previous := p.From.Seconds()
	early := p.Early
	for e := range c.events {
		if s, ok := e.size(); ok {
			if fitted {
				margin.Resize(s.width, s.height)
			}
			largest = size{max(largest.width, s.width), max(largest.height, s.height)}
			if text := p.tooSmall(largest); text != "" && early != nil {
				fmt.Fprintln(early, "note:", text)
				told = largest
				early = nil
			}
		}
		c.noteBinary(e)
		if e.code != codeOutput {
			continue
		}
		early = nil
		if e.seconds < p.From.Seconds() {
			due = time.Now()
		} else {
			due = due.Add(p.pause(e.seconds - previous))
			previous = e.seconds
		}
		if !waitUntil(ctx, due) {
			return nil
		}
		if _, err := out.Write(margin.Pass(filter.Pass(e.data))); err != nil {
			return err
		}
	}
	select {
	case <-ctx.Done(): // the cancellation has also interrupted reading, so ignore c.err
		return nil
	default:
		return c.err
	}
}

// tooSmall returns the note about a size that does not fit the terminal; "" if it does.
func (p Player) tooSmall(s size) string {
	fits := s.width <= p.Width && s.height <= p.Height
	if p.Width == 0 || fits {
		return ""
	}
	return fmt.Sprintf("the recording has up to %dx%d characters, and this terminal %dx%d: enlarge it to see what the client saw",
		s.width, s.height, p.Width, p.Height)
}

func (p Player) pause(seconds float64) time.Duration {
	if p.IdleLimit > 0 {
		seconds = min(seconds, p.IdleLimit.Seconds())
	}
	return time.Duration(min(max(seconds, 0)/p.Speed, longestPause.Seconds()) * float64(time.Second))
}

// waitUntil waits until due. It returns false if ctx has ended.
func waitUntil(ctx context.Context, due time.Time) bool {
	if wait := time.Until(due); wait > 0 {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}
