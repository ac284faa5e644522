package gossip

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

func usages(n, count int) (all []Usage) {
	for i := range n {
		all = append(all, Usage{Client: ClientID(strconv.Itoa(i)), Requests: count, Watches: count, Upgrades: count})
	}
	return all
}

func TestUsageReachesEachPeerOnceInBoundedPackets(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3)
		a := nodes[0]
		a.ExchangeUsage(usages(5000, 7))
		pass(time.Second)
		for _, n := range nodes[1:] {
			got := n.ExchangeUsage(nil)
			if len(got) != MaxUsages || !slices.Contains(got, Usage{a.name, ClientID("0"), 7, 7, 7}) || len(n.ExchangeUsage(nil)) > 0 {
				t.Errorf("%s has %d usages, want the first %d once", n.name, len(got), MaxUsages)
			}
		}
		if packets := a.metric("messages_sent_total", sentUsage); packets != 2*8 {
			t.Errorf("%v packets to two peers", packets)
		}
		t.Logf("%v bytes for each peer", a.metric("messages_sent_bytes_total", sentUsage)/2)

		a.ExchangeUsage(usages(1, 1))
		pass(reportTTL + time.Second)
		a.AnnounceLeave()
		a.ExchangeUsage(usages(1, 2))
		pass(time.Second)
		if got := nodes[1].ExchangeUsage(nil); len(got) > 0 {
			t.Errorf("stale usage, or that of a node that leaves: %v", got)
		}
	})
}

func TestTheLongestReportFitsIntoAPacket(t *testing.T) {
	own := publisher{node: strings.Repeat("n", wire.MaxName), epoch: wire.MaxSequence - 1, reports: wire.MaxSequence - 2}
	if packets := own.report(usages(wire.MaxUsages, 1<<30)); len(packets) != 1 || len(packets[0]) > wire.MaxMessage {
		t.Errorf("%d packets, the first of %d bytes", len(packets), len(packets[0]))
	}
}

func TestReportsThatAreReplayedOrOfStrangersDoNotCount(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		peer, here := nodes[0].name, nodes[1]
		send := func(node string, epoch, seq uint64) {
			here.endpoint.delegate.NotifyMsg(wire.Encode(&wire.Message{Report: &wire.Report{Node: node, Epoch: epoch, Seq: seq, Usages: []*wire.Usage{
				{Client: []byte("8 bytes."), Requests: 1 << 63}, {Client: []byte("short"), Requests: 1},
			}}}))
		}
		for _, c := range []struct {
			what, node string
			epoch, seq uint64
			want       int
		}{
			{"new", peer, 5, 10, 1}, {"again", peer, 5, 10, 0}, {"overtaken", peer, 5, 9, 1}, {"overtaken, again", peer, 5, 9, 0},
			{"much later", peer, 5, 500, 1}, {"long ago", peer, 5, 11, 0}, {"next run", peer, 6, 1, 1}, {"earlier run", peer, 5, 501, 0},
			{"no peer", "stranger", 1, 1, 0},
		} {
			send(c.node, c.epoch, c.seq)
			if got := here.ExchangeUsage(nil); len(got) != c.want || c.want == 1 && got[0].Requests != wire.MaxCount {
				t.Errorf("%s: %+v, want %d", c.what, got, c.want)
			}
		}
		for seq := range uint64(1000) {
			send(peer, 7, seq+1)
		}
		if got := len(here.ExchangeUsage(nil)); got != maxReports {
			t.Errorf("%d reports were kept, want %d", got, maxReports)
		}
	})
}
