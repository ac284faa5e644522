package audit

import (
	"strings"
	"testing"
)

func TestForwardedAddressesAreKeptAsUnverifiedAndBounded(t *testing.T) {
	thousand := strings.Repeat("203.0.113.99, ", 1000)
	for name, c := range map[string]struct {
		values []string
		want   string
		cuts   int
	}{
		"none":                {nil, "", 0},
		"in several fields":   {[]string{"10.0.0.1, 10.0.0.2", "2001:db8::1"}, "10.0.0.1, 10.0.0.2, 2001:db8::1", 0},
		"text stays text":     {[]string{`"},"x":"`}, `"},"x":"`, 0},
		"the last ones stay":  {[]string{thousand + "192.0.2.7"}, "[cut], " + strings.Repeat("203.0.113.99, ", 17) + "192.0.2.7", 1},
		"no part of one does": {[]string{strings.Repeat("1", 300) + "0.0.0.1"}, "[cut]", 1},
	} {
		cuts := 0
		l, path := open(t, Options{OnForwardedCut: func() { cuts++ }})
		e := typicalEvent()
		e.SourceIP, e.ForwardedFor = "10.1.0.9", c.values
		if err := l.Write(e); err != nil {
			t.Fatal(err)
		}
		got := decode(t, []byte(content(t, path)))
		if text := got.Annotations[annotationForwardedFor]; text != c.want || cuts != c.cuts || strings.Join(got.SourceIPs, " ") != "10.1.0.9" {
			t.Errorf("%s: %q from %q with %d cuts, want %q", name, text, got.SourceIPs, cuts, c.want)
		}
	}
}
