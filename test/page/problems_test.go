//go:build page

package page

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/faultystatus"
)

func (p *tab) warnsOf(causes ...string) {
	p.t.Helper()
	for _, cause := range causes {
		if got := p.text("#warnings"); !strings.Contains(got, cause) {
			p.t.Errorf("the problems are %q, want %q", got, cause)
		}
	}
}

func TestThePageShowsEachProblem(t *testing.T) {
	r := startRelay(t, calm())
	p := chromium.open(t, r.base, desk)
	p.await(shown)
	for _, c := range faultystatus.All(time.Now()) {
		r.set(c.Status)
		var ignored bool
		p.eval(`document.dispatchEvent(new Event('visibilitychange'))`, &ignored) // the page refreshes at once
		p.await(fmt.Sprintf(`document.querySelector('#warnings li.%s:first-child')?.textContent.includes(%q) === true`, c.Severity, c.Cause))
		if got, want := p.text("#verdict"), map[bool]string{true: "✗", false: "! Attention"}[c.Severity == "error"]; !strings.HasPrefix(got, want) {
			t.Errorf("%s: the verdict is %q", c.Cause, got)
		}
	}
}

func TestThePageShowsFailingRequests(t *testing.T) {
	s := calm()
	s.Clusters[0].Failing, s.Clusters[0].Upstreams[0].Source = true, admin.SourceFlag
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	p.shows(map[string]string{"#verdict": "✗ Degraded 1 error, listed below.", "#clusters .id + small": "configured"})
	p.warnsOf("Error: requests for cluster prod failed")
	p.screenshot("degraded")
}
