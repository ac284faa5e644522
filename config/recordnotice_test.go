package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestARecordNoticeIsOneLineOfARecordedGrant(t *testing.T) {
	for want, g := range map[string]Grant{
		"<nil>":            {Record: true, RecordNotice: "Diese Shell wird für 90 Tage gespeichert."},
		"add record: true": {RecordNotice: "Recorded."},
		`'\n': want one`:   {Record: true, RecordNotice: "Recorded.\n"},
		"want at most 500": {Record: true, RecordNotice: strings.Repeat("x", 501)},
	} {
		if err := g.checkRecordNotice(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.20q: %v, want %s", g.RecordNotice, err, want)
		}
	}
}

func TestARecordNoticeMayHaveTypographicCharacters(t *testing.T) {
	c := Configuration{Clients: []Client{{Name: "ann", Grants: []Grant{{Record: true, RecordNotice: "We\u2019re recording."}}}}}
	if warnings := fmt.Sprint(c.Warnings(time.Time{})); strings.Contains(warnings, "recordNotice") {
		t.Error(warnings)
	}
}
