//go:build slow && !race

package sim

import (
	"path"
	"regexp"
	"slices"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
)

// streamCell breaks the one of three API servers that carries a client's traffic.
type streamCell struct {
	fault    *streamFault
	traffic  string // see streamTraffic
	company  string // "alone", or "gets" if the client also reads an object four times a second
	listener string // "proxy", "serve", "passthrough", or "node" for passthrough without a credential
}

// TestStreamIncidents checks what becomes of open watches, logs and lists when their server breaks. With -v, it
// prints the verdict of each cell: see [streamIncident.judge].
func TestStreamIncidents(t *testing.T) {
	for _, fault := range streamFaults {
		cells := streamCellsOf(&fault)
		if !slices.ContainsFunc(cells, streamCell.isSample) {
			t.Errorf("the fault %s has no cell %s", fault.name, fault.sample)
		}
		for _, c := range cells {
			if *allIncidents || c.isSample() {
				t.Run(c.name(), c.run)
			}
		}
	}
}

func streamCellsOf(f *streamFault) []streamCell {
	cells := []streamCell{{f, "watch", "gets", "node"}}
	for _, company := range []string{"alone", "gets"} {
		// A passthrough listener cannot tell one kind of traffic from another.
		cells = append(cells, streamCell{f, "watch", company, "passthrough"})
		for _, traffic := range streamTraffic {
			cells = append(cells, streamCell{f, traffic, company, "proxy"}, streamCell{f, traffic, company, "serve"})
		}
	}
	return slices.DeleteFunc(cells, func(c streamCell) bool { return !c.matches(f.only) })
}

func (c streamCell) name() string { return path.Join(c.fault.name, c.traffic, c.company, c.listener) }

func (c streamCell) matches(pattern string) bool {
	return regexp.MustCompile(pattern).MatchString(c.name())
}

func (c streamCell) isSample() bool { return c.matches(c.fault.sample) }

func (c streamCell) isLimit() bool { return c.fault.limits != "" && c.matches(c.fault.limits) }

func (c streamCell) passesThrough() bool { return c.listener == "passthrough" || c.listener == "node" }

// mayEnd reports whether no proxy could hide the fault from the client.
func (c streamCell) mayEnd() bool {
	switch c.fault.disruption {
	case endsNothing:
		return false
	case endsPassthrough:
		return c.passesThrough()
	default:
		return c.passesThrough() || c.traffic == "initial" || c.traffic == "list"
	}
}

// hitsOpenResponse reports whether the fault stalls or interrupts the response that the client is reading.
func (c streamCell) hitsOpenResponse() bool {
	if c.fault.interrupt != nil {
		return true
	}
	switch c.traffic {
	case "pages":
		return false
	case "list":
		return c.fault.stalls >= stallsLists
	case "initial", "log":
		return c.fault.stalls >= stallsStreams
	default:
		return c.fault.stalls >= stallsCache
	}
}

func (c streamCell) run(t *testing.T) {
	t.Parallel()
	plan := stagePlan{servers: 3, proxy: c.listener == "proxy", passthrough: c.passesThrough(), edit: c.configure}
	if !plan.proxy {
		plan.hosts = 1
	}
	var in *streamIncident
	plan.before = func(s *stage) { in = newStreamIncident(s, c) }
	onStage(t, plan, func(*stage) { in.play() })
}

// configure leaves a host with only the cell's listener, and the default settings for streams.
func (c streamCell) configure(cfg *config.Configuration) {
	cfg.Clusters[0].Streams = config.DefaultCluster(cluster, config.Connection{}).Streams
	if c.passesThrough() {
		raw := config.DefaultListener("raw", "systemd:raw", cluster)
		raw.Mode = config.Passthrough
		cfg.Listeners = []config.Listener{raw}
		cfg.Clients = nil
		cfg.Credentials = nil
		cfg.Policies = nil
	}
	if c.listener == "node" {
		load := cfg.Clusters[0].Connection.Load
		cfg.Clusters[0].Connection.Load = func() (*rest.Config, error) {
			loaded, err := load()
			if err != nil {
				return nil, err
			}
			return rest.AnonymousClientConfig(loaded), nil
		}
	}
}
