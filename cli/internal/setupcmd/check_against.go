package setupcmd

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// sharedFile is a configuration file that is parsed without its hostFile. It is read only once, because it may be
// a pipe.
type sharedFile struct {
	path    string
	content []byte
}

func (f *sharedFile) parse() (_ *config.Configuration, err error) {
	if f.content == nil {
		if f.content, err = strictyaml.ReadFile(f.path); err != nil {
			return nil, err
		}
	}
	return config.ParseShared(f.content, f.path)
}

// compareFiles prints whose permissions differ between an earlier version of a file and the file.
func compareFiles(s command.Streams, oldFile, nextFile *sharedFile) error {
	old, err := oldFile.parse()
	if found, ok := errors.AsType[strictyaml.Problems](err); ok {
		fmt.Fprintln(s.Out, found)
		err = fmt.Errorf("%s in %s, so nothing was compared", message.Count(len(found), "problem"), oldFile.path)
	}
	if err != nil {
		return fmt.Errorf("--against: %w", err)
	}
	next, err := nextFile.parse()
	if err != nil {
		return err
	}
	if old.Host != nil && next.Host != nil {
		old = oldFile.onHost(next.Host, old)
		next = nextFile.onHost(old.Host, next)
	}
	text := comparisonText(nextFile.path, configdiff.Effects(old, next))
	_, err = fmt.Fprintln(s.Out, withPlaceholder(text, next.Host, oldFile, nextFile))
	return err
}

// onHost parses the file for another file's example host, so that {address} does not count as a change. It returns
// parsed if that has the same host, or if the file is invalid there.
func (f *sharedFile) onHost(h *config.Host, parsed *config.Configuration) *config.Configuration {
	if parsed.Host.Address == h.Address {
		return parsed
	}
	cfg, err := config.ParseShared(h.Expand(textfile.Clean(f.content)), f.path)
	if err != nil {
		return parsed
	}
	cfg.Host = h
	return cfg
}

// withPlaceholder puts {address} back in place of the example host's address, unless one of the files has that
// address itself. h may be nil.
func withPlaceholder(text string, h *config.Host, files ...*sharedFile) string {
	if h == nil {
		return text
	}
	example := h.Address + ":"
	for _, f := range files {
		if bytes.Contains(f.content, []byte(example)) {
			return text
		}
	}
	return strings.ReplaceAll(text, example, "{address}:")
}
