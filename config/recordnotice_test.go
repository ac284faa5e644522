package config

import (
	"fmt"
	"strings"
	"testing"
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
