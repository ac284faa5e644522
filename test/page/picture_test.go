//go:build page

package page

import "testing"

// The picture in the README: make picture copies its screenshot to docs.
func TestThePictureShowsALostServer(t *testing.T) {
	s := calm()
	servers := s.Clusters[0].Upstreams
	servers[1] = busy().Clusters[0].Upstreams[1]
	servers[1].LastError, servers[1].Latency = "", servers[0].Latency[9:50]
	servers[2].Since, servers[2].InFlight, servers[2].Latency = s.StartedAt, 1, servers[0].Latency[3:]
	s.Clients, s.ClientsTotal, s.Grants = s.Clients[:2], 2, s.Grants[1:]
	s.Grants[0].Client, s.Grants[0].ApprovedBy, s.Grants[0].Reason = "alice", []string{"bob"}, "stuck rollout"
	s.Clients[0].Watches = 32

	r := startRelay(t, s)
	p := chromium.open(t, r.base, view{width: 1100, height: 600})
	p.await(shown)
	if got, want := p.text("#verdict"), "! Attention 2 of 3 API servers ready, the cluster is served."; got != want {
		t.Errorf("the verdict is %q, want %q", got, want)
	}
	var bottom float64
	p.eval("document.querySelector('#grants').getBoundingClientRect().bottom", &bottom)
	p.screenshotDownTo("picture", bottom+16)
}
