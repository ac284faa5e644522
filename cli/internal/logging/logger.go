package logging

import (
	"fmt"
	"os"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/term"

	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

// Formats of a log. See [New].
const (
	Auto    = "auto"
	Console = "console"
	JSON    = "json"
)

// New returns a logger that writes to f, and a handle that changes its level at run time. level is the
// lowest level to log: debug, info, warn or error. format is one of these:
//
//   - [Console]: one line per entry, with the time, level, message and key=value pairs.
//   - [JSON]: one object per line, with RFC 3339 times in UTC.
//   - [Auto]: Console if f is a terminal, and otherwise JSON.
func New(f *os.File, level, format string) (*zap.Logger, zap.AtomicLevel, error) {
	atomic, err := zap.ParseAtomicLevel(level)
	if err != nil {
		return nil, zap.AtomicLevel{}, fmt.Errorf("log level %q: want debug, info, warn or error", level)
	}
	if format == Auto {
		format = JSON
		if term.IsTerminal(int(f.Fd())) {
			format = Console
		}
	}
	out := newOutput(f)
	switch format {
	case Console:
		return newLogger(reporting{bounded{newConsole(escaping{out}, atomic)}, out}), atomic, nil
	case JSON:
		core := zapcore.NewCore(zapcore.NewJSONEncoder(jsonEncoding()), escaping{out}, atomic)
		return newLogger(reporting{bounded{core}, out}), atomic, nil
	}
	return nil, zap.AtomicLevel{}, fmt.Errorf("log format %q: want %s, %s or %s", format, Auto, Console, JSON)
}

// escaping writes lines without the characters that a terminal obeys or hides. Clients choose much of what is logged,
// and a log in any format may be read in a terminal.
type escaping struct{ zapcore.WriteSyncer }

// Write writes one line.
func (e escaping) Write(line []byte) (int, error) {
	if _, err := e.WriteSyncer.Write(terminal.EscapeLine(line)); err != nil {
		return 0, err
	}
	return len(line), nil
}

func jsonEncoding() zapcore.EncoderConfig {
	return zapcore.EncoderConfig{
		TimeKey:        "time",
		LevelKey:       "level",
		NameKey:        "logger",
		MessageKey:     "msg",
		EncodeTime:     utcTime,
		EncodeLevel:    zapcore.LowercaseLevelEncoder,
		EncodeName:     zapcore.FullNameEncoder,
		EncodeDuration: zapcore.StringDurationEncoder,
	}
}
