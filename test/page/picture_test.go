//go:build page

package page

import (
	"testing"
	"time"
)

// The picture in docs/status.md: make suite NAME=picture copies its screenshot to docs.
func TestThePictureShowsALostServerAndARelay(t *testing.T) {
	s := service()
	s.Clusters[0].Upstreams[1].Since = time.Now().Add(-42 * time.Second) // as in the graphs
	p := chromium.open(t, startRelay(t, s).base, view{width: 1200, height: 600})
	p.await(shown)
	p.shows(map[string]string{"#verdict": "! Attention 2 of 3 API servers ready, the cluster is served."})
	var bottom float64
	p.eval("document.querySelector('#clusters').getBoundingClientRect().bottom", &bottom)
	p.screenshotDownTo("picture", bottom+16)
}
