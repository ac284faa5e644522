package gossip

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
)

// logWriter takes the lines of memberlist's *log.Logger ("[LEVEL] memberlist: text"),
// counts what they report as ignored, and passes them to zap. Anyone can provoke
// warnings by sending packets, so lines of one kind are throttled.
type logWriter struct {
	log    *zap.Logger
	ignore func(reason string)
	kinds  logthrottle.Throttle
	node   string // the name of this node
	// otherKey gets the sender of each message that cannot be decrypted. It may be nil.
	otherKey func(from netip.Addr)
}

func newLogWriter(log *zap.Logger, ignore func(reason string)) *logWriter {
	return &logWriter{log: log, ignore: ignore, kinds: logthrottle.Throttle{Max: 128}}
}

const maxLogLine = 1024 // bytes

// logLevels maps memberlist's levels to zap's. memberlist's errors become warnings: they are about
// unreachable peers and unreadable packets, and neither needs an operator.
var logLevels = map[string]zapcore.Level{
	"DEBUG": zapcore.DebugLevel, "INFO": zapcore.InfoLevel, "WARN": zapcore.WarnLevel,
	"ERR": zapcore.WarnLevel, "ERROR": zapcore.WarnLevel,
}

// refusals map log text to the reason why memberlist refused a message, which memberlist reports in no
// other way. The first match wins. The tests send such messages, so they fail if a new version of
// memberlist changes its wording.
var refusals = []struct{ text, reason string }{
	{undecryptable, ignoredKey},
	{"remote state is not encrypted", ignoredPlain},
	{"unacceptable label", ignoredLabel},
	{"is larger than limit", ignoredOversize},
	{"exceeds limit", ignoredOversize},
	{"Decrypt packet failed", ignoredMalformed},
	{"failed to receive", ignoredMalformed},
	{"Failed to receive", ignoredMalformed},
	{"Failed to read remote state", ignoredMalformed},
	{"Failed to decode", ignoredMalformed},
	{"Failed to decompress", ignoredMalformed},
	{"cannot decode label", ignoredMalformed},
	{"label header cannot be empty", ignoredMalformed},
	{"missing message type", ignoredMalformed},
	{"not supported", ignoredMalformed},
	{"nvalid msgType", ignoredMalformed},
	{"invalid checksum", ignoredMalformed},
	{"truncated messages", ignoredMalformed},
}

// debugOnly has text from lines that are not errors, or that the mesh logs in its own words. Such
// lines are logged at level debug, and are not counted.
var debugOnly = []string{
	transport.ErrSilent.Error(),
	"over TCP but UDP probes failed",
	"Conflicting address for",
	"ignoring alive message for",
	"Refuting an alive message for", // from an earlier process with this node's name and address
}

// isRoutine reports whether a line needs no operator's attention, whatever memberlist's level for it is.
func (w *logWriter) isRoutine(text string) bool {
	// A node leaves by declaring itself dead, and hears of that again after its restart.
	if text == "Refuting a dead message (from: "+w.node+")" {
		return true
	}
	return slices.ContainsFunc(debugOnly, func(s string) bool { return strings.Contains(text, s) })
}

// Write implements [io.Writer]. It takes one line, on any goroutine of memberlist's.
func (w *logWriter) Write(line []byte) (int, error) {
	logGuard.Do(func() { w.write(line) })
	return len(line), nil
}

func (w *logWriter) write(line []byte) {
	text := string(bytes.TrimSpace(line[:min(len(line), maxLogLine)]))
	level := zapcore.InfoLevel
	if rest, ok := strings.CutPrefix(text, "["); ok {
		name, rest, _ := strings.Cut(rest, "]")
		if known, ok := logLevels[name]; ok {
			level = known
			text = strings.TrimSpace(rest)
		}
	}
	text = strings.ToValidUTF8(strings.TrimPrefix(text, "memberlist: "), "?")
	kind, _, _ := strings.Cut(text, ":")
	kind = kind[:min(len(kind), 24)]
	if w.isRoutine(text) {
		level = zapcore.DebugLevel
	}
	if level >= zapcore.WarnLevel {
		for _, r := range refusals {
			if strings.Contains(text, r.text) {
				w.ignore(r.reason)
				kind = "ignored " + r.reason
				break
			}
		}
	}
	if _, sender, _ := strings.Cut(text, " from="); kind == "ignored "+ignoredKey && w.otherKey != nil {
		if from, err := netip.ParseAddrPort(sender); err == nil {
			w.otherKey(from.Addr())
		}
	}
	entry := w.log.Check(level, text)
	if entry == nil {
		return
	}
	if level < zapcore.WarnLevel {
		entry.Write()
		return
	}
	if skipped, due := w.kinds.Due(kind, time.Now()); due {
		entry.Write(zap.Int("omitted", skipped))
	}
}
