//go:build page

package page

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

// service returns the status of one of three hosts. One API server is down, and the third
// host is cut off from the others.
func service() admin.Status {
	s := calm()
	s.Listeners[0].AdvertiseURL = "https://bastion-1.example.org:8443"
	servers := s.Clusters[0].Upstreams
	servers[1] = busy().Clusters[0].Upstreams[1]
	servers[1].LastError, servers[1].Reason, servers[1].Latency = "", "connect: connection refused", append(slices.Clone(servers[0].Latency[8:]), make([]float64, 8)...)
	servers[2].Since, servers[2].InFlight, servers[2].Latency = s.StartedAt, 1, servers[0].Latency[3:]
	servers[1].Requests, servers[2].Clients, servers[2].Requests = 1_168_230, 13, 1_190_482
	for i := range 3 {
		p := busy().Peers[0]
		p.Name, p.Address, p.Self = fmt.Sprint("bastion-", i+1), fmt.Sprintf("10.1.0.%d:7946", i+1), i == 0
		if !p.Self {
			p.LastHeard, p.Services = time.Now(), map[string]string{"team": "https://" + p.Name + ".example.org:8443"}
		}
		for _, u := range servers {
			o := admin.ObservationStatus{Cluster: "prod", Upstream: u.ID, State: u.State}
			if i == 2 && u.State == "READY" {
				o.Through = "bastion-2"
			}
			p.Observations = append(p.Observations, o)
		}
		s.Peers = append(s.Peers, p)
	}
	s.Traffic = &admin.TrafficStatus{IntervalSeconds: 5, Errors: make([]uint64, 60), Failovers: make([]uint64, 60)}
	for i := range uint64(60) {
		s.Traffic.Requests = append(s.Traffic.Requests, 700+i*3+i*i*7%130)
	}
	s.Traffic.Errors[51], s.Traffic.Failovers[51], s.Traffic.Failovers[52], s.Traffic.Failovers[17] = 1, 23, 4, 2
	return s
}

// fleet returns a status with 300 clusters, four of which have problems.
func fleet() admin.Status {
	s := service()
	s.Clusters = nil
	s.Peers[0].Observations, s.Peers[1].Observations, s.Peers[2].Observations = nil, nil, nil
	for i := range 300 {
		c := calm().Clusters[0]
		c.Name = fmt.Sprintf("site-%03d", i)
		for j := range c.Upstreams {
			u := &c.Upstreams[j]
			u.ID = fmt.Sprintf("10.%d.%d.%d:6443", i/100, i%100, j+1)
			u.URL = "https://" + u.ID
			for p := range s.Peers {
				s.Peers[p].Observations = append(s.Peers[p].Observations, admin.ObservationStatus{Cluster: c.Name, Upstream: u.ID, State: "READY"})
			}
		}
		s.Clusters = append(s.Clusters, c)
	}
	s.Peers[1].Observations[3*100].State = "DOWN"
	s.Clusters[150].Upstreams[0].State = "DEGRADED"
	cutOff(&s.Clusters[200], "bastion-2")
	cutOff(&s.Clusters[299], "")
	return s
}

// cutOff takes a cluster's direct routes down. The first server is reached through the
// peer, if there is one.
func cutOff(c *admin.ClusterStatus, peer string) {
	relayed := c.Upstreams[0]
	for i := range c.Upstreams {
		c.Upstreams[i].State = "DOWN"
	}
	if c.Ready = peer != ""; c.Ready {
		relayed.ID, relayed.Through = relayed.ID+" through "+peer, peer
		c.Upstreams = append(c.Upstreams, relayed)
	}
}

// shows fails the test unless each selector's element has the text.
func (p *tab) shows(texts map[string]string) {
	p.t.Helper()
	for selector, want := range texts {
		if got := p.text(selector); got != want {
			p.t.Errorf("%s shows %q, want %q", selector, got, want)
		}
	}
}

func TestThePageShowsEachHostsRoutes(t *testing.T) {
	r := startRelay(t, service())
	p := chromium.open(t, r.base, desk)
	p.await(shown)
	cell := func(table string, row, column int) string {
		return fmt.Sprintf("#%s tbody tr:nth-child(%d) td:nth-child(%d)", table, row, column)
	}
	p.shows(map[string]string{
		cell("clusters", 1, 7): "bastion-3: ↪ through bastion-2 bastion-1, bastion-2: → direct",
		cell("clusters", 2, 7): "bastion-1, bastion-2, bastion-3: ✗ unreachable",
		cell("peers", 1, 3):    "https://bastion-1.example.org:8443 team",
		cell("peers", 3, 3):    "https://bastion-3.example.org:8443 team",
		cell("peers", 1, 4):    "✗ 1 unreachable → 2 direct",
		cell("peers", 3, 4):    "✗ 1 unreachable ↪ 2 through bastion-2",
	})
	p.warnsOf("peer bastion-3 reaches API servers through another host")
	s := service()
	cutOff(&s.Clusters[0], "bastion-2")
	s.Peers[2].State = admin.PeerDead
	s.AbsentPeers = []admin.AbsentPeer{{Name: "bastion-3", Cause: "silent", Reason: "it does not respond", Remedy: "start it"}}
	s.Relay = &admin.RelayStatus{Peers: []admin.RelayPeerStatus{{Name: "bastion-2"}, {Name: "bastion-4", Error: "refused"}}}
	r.set(s)
	p.await("document.querySelectorAll('#clusters tbody tr').length === 4")
	p.shows(map[string]string{
		"#verdict":                     "! Attention 1 of 3 API servers ready, the cluster is served.",
		cell("clusters", 1, 7):         "bastion-1: ↪ through bastion-2 bastion-2: → direct",
		cell("peers", 1, 4):            "✗ 2 unreachable ↪ 1 through bastion-2",
		cell("peers", 3, 4):            "–",
		"#clusters tr:nth-child(4) th": "10.0.0.11:6443 through bastion-2 kubeconfig",
	})
	p.warnsOf("cluster prod is reached through bastion-2", "cannot go through peer bastion-4: refused", "no contact with peer bastion-3")
	p.screenshot("relayed")
	p.quiet(r.base)
}

func TestThePageShowsEachHostsLatency(t *testing.T) {
	s := calm()
	s.Clusters[0].ViaHosts = true
	s.Clusters[0].Upstreams[0].HostLatency = 302.4
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	p.shows(map[string]string{
		"#clusters tbody tr:nth-child(1) th": "10.0.0.11:6443 kubeconfig 302 ms to the cluster",
		"#clusters tbody tr:nth-child(2) th": "10.0.0.12:6443 discovered",
	})
}

func TestThePageShowsAFailingServerAndAPeersBreaker(t *testing.T) {
	s := service()
	s.Clusters[0].Upstreams[0].Failing = &admin.FailingStatus{Kind: "get secrets in namespace <b>web</b>", Code: 500}
	s.Peers[1].Observations[0].Breaker = "open"
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	for selector, want := range map[string]string{
		"#warnings": "returned 500 for get secrets in namespace <b>web</b>, which another server served",
		"#clusters tbody tr:nth-child(1) td:nth-child(2)": "failing",
		"#clusters tbody tr:nth-child(1) td:nth-child(7)": "direct, breaker open",
	} {
		if got := p.text(selector); !strings.Contains(got, want) {
			t.Errorf("%s shows %q, want %q", selector, got, want)
		}
	}
	p.screenshot("failing")
}

func TestThePageShowsHowLoadIsBalanced(t *testing.T) {
	p := chromium.open(t, startRelay(t, service()).base, desk)
	p.await(shown)
	p.shows(map[string]string{
		"#clusters h2 small":                              "policy: sticky",
		"#clusters tbody tr:nth-child(1) td:nth-child(4)": "14 48 streams",
		"#clusters tbody tr:nth-child(1) td:nth-child(5)": "1 204 711 3 in flight",
	})
}

func TestThePageOpensWithGraphs(t *testing.T) {
	s := calm()
	s.Traffic = &admin.TrafficStatus{IntervalSeconds: 5, Requests: []uint64{1000, 0, 500}, Errors: []uint64{0, 0, 0}, Failovers: []uint64{0, 1, 0}}
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	p.shows(map[string]string{"#traffic": "This host last 15 s 1 500 requests peak: 1 000 in 5 s 0 errors 1 failover attempt peak: 1 in 5 s"})
	var bars []string
	p.eval("[...document.querySelectorAll('#graphs path')].map(p => p.getAttribute('d'))", &bars)
	if want := []string{"M115.0 24V2.0M119.0 24V12.0", "", "M117.0 24V2.0"}; !slices.Equal(bars, want) {
		t.Errorf("the bars are %q, want %q", bars, want)
	}
}

// clusters returns the names of the clusters that are shown, in order.
func (p *tab) clusters() string {
	p.t.Helper()
	var names []string
	p.eval("[...document.querySelectorAll('#clusters h2 > span:first-child')].map(e => e.textContent)", &names)
	return strings.Join(names, " ")
}

func TestProblemsComeFirstAmongManyClusters(t *testing.T) {
	r := startRelay(t, fleet())
	p := chromium.open(t, r.base, desk)
	p.await(shown)
	p.screenshotDownTo("fleet", 1800)
	if got := p.clusters(); !strings.HasPrefix(got, "site-299 site-200 site-150 site-100 site-000 site-001") || len(strings.Fields(got)) != 20 {
		t.Errorf("it shows %s", got)
	}
	p.shows(map[string]string{"#found": "300 clusters; 4 with a problem, shown first.", "#more": "Show all 300 clusters"})
	p.eval("document.getElementById('more').focus()", nil)
	p.press("Enter", 13)
	p.await("document.querySelectorAll('#clusters section').length === 300")
	s := fleet()
	for i := range s.Clusters {
		s.Clusters[i].Ready, s.Clusters[i].Reason = false, "down"
	}
	s.Clusters[299].Reason = "unreachable"
	r.set(s)
	p.await("document.getElementById('found').textContent.includes('300 with a problem') && document.activeElement.id === 'more'")
	p.shows(map[string]string{"#verdict": "✗ Not serving cluster site-000: down; cluster site-001: down; cluster site-002: down; and 297 other clusters."})
	p.quiet(r.base)
}

func TestTheSearchSurvivesRefreshes(t *testing.T) {
	r := startRelay(t, fleet())
	p := chromium.open(t, r.base, phone)
	p.await(shown)
	p.press("Tab", 9) // the link that skips the header
	p.press("Tab", 9)
	search := func(text string) {
		p.eval("document.activeElement.select()", nil)
		p.do("Input.insertText", map[string]any{"text": text}, nil)
	}
	for text, want := range map[string]string{
		"SITE-042": "site-042", "10.2.77.3": "site-277", "through bastion-2": "site-200", "not served": "site-299", "(<b>.*": "",
	} {
		if search(text); p.clusters() != want {
			t.Errorf("%q finds %q, want %q", text, p.clusters(), want)
		}
	}
	search("degraded")
	p.screenshotDownTo("fleet-phone", 2600)
	p.narrow()
	p.eval("document.activeElement.setSelectionRange(2, 4)", nil)
	s := fleet()
	s.Clusters[7].Upstreams[0].State = "DEGRADED"
	r.set(s)
	const found = "document.getElementById('found').textContent.startsWith('2 of 300 clusters') && document.getElementById('search').value === 'degraded'"
	p.await(found + " && document.activeElement.id === 'search' && document.activeElement.selectionEnd === 4")
	p.quiet(r.base)
	var address string
	p.eval("location.href", &address)
	chromium.open(t, address, desk).await(found)
}
