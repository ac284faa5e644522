package config

import (
	"errors"
	"fmt"
	"unicode"
)

// maxRecordNotice bounds a grant's notice, in bytes.
const maxRecordNotice = 500

func (g *Grant) checkRecordNotice() error {
	switch {
	case g.RecordNotice != "" && !g.Record:
		return errors.New("is shown only in recorded exec sessions: add record: true")
	case len(g.RecordNotice) > maxRecordNotice:
		return fmt.Errorf("has %d bytes: want at most %d", len(g.RecordNotice), maxRecordNotice)
	}
	for _, r := range g.RecordNotice {
		if !unicode.IsGraphic(r) {
			return fmt.Errorf("has the character %+q: want one line of plain text", r)
		}
	}
	return nil
}
