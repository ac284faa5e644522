package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// generatedPart is a part of the manual that is written from the source.
type generatedPart struct {
	page string // below the root of the source
	// heading begins the part, which runs to the end of the page. Without a heading, the whole page
	// is generated.
	heading string
	write   func(w io.Writer, root string) error
}

var generatedParts = []generatedPart{
	{"docs/configuration.md", "", document},
	{"docs/metrics.md", "\n## All metrics\n", listMetrics},
	{"docs/audit.md", "\n## Annotations\n", listAnnotations},
	{"docs/status.md", "\n## Fields\n", listStatusFields},
}

// updateManual rewrites the generated parts of the manual; root is the root of the source.
func updateManual(root string) error {
	for _, part := range generatedParts {
		path := filepath.Join(root, part.page)
		old, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		text, err := part.update(old, root)
		if err != nil {
			return err
		}
		if err := os.WriteFile(path, text, 0o600); err != nil { // the page exists, and keeps its mode
			return err
		}
	}
	return nil
}

// update returns the page with the part as the source has it now.
func (p generatedPart) update(page []byte, root string) ([]byte, error) {
	var b bytes.Buffer
	if p.heading != "" {
		before, _, found := strings.Cut(string(page), p.heading)
		if !found {
			return nil, fmt.Errorf("%s has no heading %q", p.page, strings.TrimSpace(p.heading))
		}
		b.WriteString(before + p.heading + "\nThis list is generated from the source.\n\n")
	}
	if err := p.write(&b, root); err != nil {
		return nil, fmt.Errorf("%s: %w", p.page, err)
	}
	return b.Bytes(), nil
}
