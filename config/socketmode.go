package config

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// DefaultSocketMode lets only the owner connect to a Unix socket.
const DefaultSocketMode SocketMode = 0o700

// A connection needs permission to write to the socket.
const (
	ownerConnects  SocketMode = 0o200
	anyoneConnects SocketMode = 0o002
)

// UnmarshalText reads a mode in octal, such as 0660, with or without leading zeros. Ansible, Helm and Ruby write 0660
// as 432, which in octal would admit everybody but the owner. Only such a number is read as decimal.
func (m *SocketMode) UnmarshalText(text []byte) error {
	octal, valid := parseMode(string(text), 8)
	decimal, rewritten := rewrittenMode(string(text))
	switch {
	case !valid && rewritten:
		return fmt.Errorf("%s: want a file mode in octal: %s", text, quoteAdvice(decimal))
	case !valid:
		return fmt.Errorf("%q: want a file mode in octal, such as 0660", shorten(string(text)))
	case rewritten && octal&anyoneConnects != 0 && octal&ownerConnects == 0:
		*m = decimal
	default:
		*m = octal
	}
	return nil
}

func parseMode(text string, base int) (_ SocketMode, valid bool) {
	mode, err := strconv.ParseUint(text, base, 32)
	return SocketMode(mode), err == nil && mode != 0 && mode <= uint64(fs.ModePerm)
}

// rewrittenMode returns the mode that a tool may have written as the given decimal number.
func rewrittenMode(text string) (_ SocketMode, plausible bool) {
	const ownerReadsAndWrites = 0o600
	mode, valid := parseMode(text, 10)
	return mode, valid && !strings.HasPrefix(text, "0") && mode&ownerReadsAndWrites == ownerReadsAndWrites
}

func quoteAdvice(decimal SocketMode) string {
	return fmt.Sprintf("if Ansible, Helm or Puppet has made this number of %s, write %q there, in quotes", decimal, decimal.String())
}

// socketModeWarnings returns a warning for each mode that may have been rewritten in decimal.
func socketModeWarnings(listeners []Listener, document *strictyaml.Document) (warnings []string) {
	for i := range listeners {
		text := document.Text(fmt.Sprintf("listeners[%d].socketMode", i))
		if decimal, rewritten := rewrittenMode(text); rewritten {
			warnings = append(warnings, fmt.Sprintf("listener %q: socketMode %s is read as %s: %s; otherwise write the mode with a leading zero",
				listeners[i].Name, text, listeners[i].SocketMode, quoteAdvice(decimal)))
		}
	}
	return warnings
}

// String returns the mode in octal.
func (m SocketMode) String() string { return fmt.Sprintf("%04o", uint32(m)) }
