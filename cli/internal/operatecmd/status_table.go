package operatecmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// sticky is the only policy that keeps clients at a server.
const sticky = string(balancer.PolicySticky)

// statusTable renders a status as text: a summary, then a table for each kind of object.
// With wide, it includes the advertised URLs, and the peers' addresses, load and observations.
func statusTable(s admin.Status, now time.Time, wide bool) string {
	var b strings.Builder
	fmt.Fprintf(&b, "kuberelay %s", message.OneLine(s.Version))
	if s.Node != "" {
		fmt.Fprintf(&b, " on %s", message.OneLine(s.Node))
	}
	fmt.Fprintf(&b, ", up %s", duration.HumanDuration(time.Duration(s.UptimeSeconds)*time.Second))
	if s.Draining {
		b.WriteString(", stopping")
	}
	b.WriteString("\n")
	if c := s.Config; c != nil {
		fmt.Fprintf(&b, "configuration %s, loaded %s ago\n", message.OneLine(c.File), command.Age(c.LoadedAt, now))
	}
	writeRecording(&b, s.Recording)
	if s.Redacted {
		b.WriteString("Reasons and exec sessions are hidden: only operators on that host see them. Use its control socket.\n")
	}
	for _, c := range s.Clusters {
		if c.Ready && c.Outage != "" { // otherwise a problem says the same
			fmt.Fprintf(&b, "Requests for cluster %s are failing: %s.\n", message.OneLine(c.Name), message.OneLine(c.Outage))
		}
	}
	control.WriteProblems(&b, diagnosis.Problems(s, now), wide)
	summary := b.String()
	b.Reset()
	command.WriteTable(&b, upstreamHeading(s), upstreamRows(s, now))
	for _, c := range s.Clusters {
		if c.Failover != "" && c.Outage == "" { // it would speak of the next outage
			fmt.Fprintf(&b, "Cluster %s has %s.\n", message.OneLine(c.Name), message.OneLine(c.Failover))
		}
		if c.Policy != "" && len(c.Upstreams) > 1 {
			fmt.Fprintf(&b, "Load balancing in %s: %s.\n", message.OneLine(c.Name), describePolicy(c))
		}
		if c.MixedVersions() {
			fmt.Fprintf(&b, "The API servers of %s differ in version: requests go to those of %s, and to older ones only while none of these is usable.\n",
				message.OneLine(c.Name), message.OneLine(c.APIVersion))
		}
	}
	command.WriteTable(&b, "LISTENER\tADDRESS\tMODE\tCLUSTER\tTLS\tIDENTIFY", listenerRows(s))
	if wide {
		command.WriteTable(&b, "LISTENER\tHOST\tADVERTISE-URL", advertisedRows(s))
	}
	command.WriteTable(&b, "CLIENT\tIN-FLIGHT\tWATCHES\tUPGRADES\tREQUESTS\tSEEN\tREVOKED", clientRows(s, now, wide))
	command.WriteTable(&b, "REVOKED\tCOVERS", summarized(coverRows(s), "credentials are recorded", wide))
	command.WriteTable(&b, "SHELL\tCLIENT\tCLUSTER\tPOD\tCONTAINER\tSINCE\tRECORDED", sessionRows(s, now, wide))
	command.WriteTable(&b, control.GrantHeading, summarized(control.GrantRows(control.AllGrants(s), now), "access requests", wide))
	if wide {
		command.WriteTable(&b, "PEER\tSTATE\tHEARD\tVERSION\tCONFIG\tUDP\tADDRESS\tADMIN\tKEYS\tIN-FLIGHT\tSTREAMS",
			widePeerRows(s, now))
		command.WriteTable(&b, "CLUSTER\tUPSTREAM\tOBSERVER\tSTATE\tSINCE", observationRows(s, now))
	} else {
		command.WriteTable(&b, "PEER\tSTATE\tHEARD\tVERSION\tCONFIG\tUDP", peerRows(s, now))
	}
	command.WriteTable(&b, "CREDENTIAL\tEXPIRES\tERROR", credentialRows(s, now))
	command.WriteTable(&b, "CERTIFICATE\tOF\tEXPIRES\tRENEW", certificateRows(s, now))
	command.WriteTable(&b, "CLIENT\tDUE FOR RENEWAL\tEXPIRES", summarized(expiringRows(s, now), "are due", wide))
	command.WriteTable(&b, "ISSUER\tTOKENS\tKEYS\tFETCHED\tERROR", issuerRows(s, now))
	command.WriteTable(&b, "AGO\tEVENT\tOF\tWHAT", eventRows(s, now))
	return summary + withoutRepeats(s, summary).Replace(b.String())
}

// summarized replaces the end of a long list with a count, unless all rows are wanted.
func summarized(rows [][]any, what string, all bool) [][]any {
	if all || len(rows) <= command.SummaryRows+1 {
		return rows
	}
	return append(rows[:command.SummaryRows],
		[]any{fmt.Sprintf("(%d %s; -o wide lists the other %d)", len(rows), what, len(rows)-command.SummaryRows)})
}

func describePolicy(c admin.ClusterStatus) string {
	switch {
	case c.Policy != sticky:
		return "the policy " + message.OneLine(c.Policy) + " spreads requests"
	case hasHostLatency(c):
		return "the policy sticky keeps this proxy on one host, and prefers one with a clearly lower HOST-LATENCY"
	}
	return "the policy sticky keeps each client on one server; least-request would spread its requests"
}

func hasHostLatency(c admin.ClusterStatus) bool {
	return slices.ContainsFunc(c.Upstreams, func(u admin.UpstreamStatus) bool { return u.HostLatency > 0 })
}

func upstreamHeading(s admin.Status) string {
	heading := "CLUSTER\tUPSTREAM\tSTATE\tSINCE\tBREAKER\tIN-FLIGHT\tSTREAMS\tCLIENTS\tREQUESTS\tLATENCY"
	if slices.ContainsFunc(s.Clusters, hasHostLatency) {
		heading += "\tHOST-LATENCY"
	}
	return heading + "\tVERSION\tREASON"
}

func upstreamRows(s admin.Status, now time.Time) (rows [][]any) {
	withHostLatency := slices.ContainsFunc(s.Clusters, hasHostLatency)
	for _, c := range s.Clusters {
		if len(c.Upstreams) == 0 {
			row := []any{c.Name, "", "", "", "", "", "", "", "", ""}
			if withHostLatency {
				row = append(row, "")
			}
			rows = append(rows, append(row, "", c.Reason))
		}
		for _, u := range c.Upstreams {
			state := u.State
			reason := u.Reason
			if f := u.Failing; f != nil {
				state += ",FAILING"
				if u.State == admin.StateReady {
					reason = fmt.Sprintf("returned %d for %s, which another server served", f.Code, f.Kind)
				}
			}
			if u.BreakerCause != "" && u.State == admin.StateReady {
				reason = u.BreakerCause
			}
			if u.Draining {
				state += ",DRAINING"
			}
			if u.Unlisted {
				state += ",UNLISTED"
			}
			var clients any = ""
			if c.Policy == sticky {
				clients = u.Clients
			}
			row := []any{
				c.Name, u.ID, state, command.Age(u.Since, now), u.Breaker,
				u.InFlight, u.Streams, clients, u.Requests, latency(u.Latency),
			}
			if withHostLatency {
				row = append(row, latency([]float64{u.HostLatency}))
			}
			rows = append(rows, append(row, u.Runs(), reason))
		}
	}
	return rows
}

// latency returns the latest non-zero latency; "" if there is none.
func latency(ms []float64) string {
	for _, v := range slices.Backward(ms) {
		switch {
		case v <= 0:
			continue
		case v < 10:
			return fmt.Sprintf("%.1fms", v)
		case v < 1000:
			return fmt.Sprintf("%.0fms", v)
		default:
			return fmt.Sprintf("%.1fs", v/1000)
		}
	}
	return ""
}

func listenerRows(s admin.Status) (rows [][]any) {
	for _, l := range s.Listeners {
		tls := "no"
		if l.TLS {
			tls = "yes"
		} else if config.Mode(l.Mode).Passes() {
			tls = "untouched"
		}
		rows = append(rows, []any{l.Name, l.Address, l.Mode, l.Cluster, tls, strings.Join(l.Identify, ",")})
	}
	return rows
}

// advertisedRows lists where clients are told to reach this host and its peers.
func advertisedRows(s admin.Status) (rows [][]any) {
	for _, l := range s.Listeners {
		if l.AdvertiseURL != "" {
			rows = append(rows, []any{l.Name, strings.TrimSpace(s.Node + " (this one)"), l.AdvertiseURL})
		}
		for _, p := range s.Peers {
			if url := p.Services[l.Name]; url != "" && !p.Self {
				rows = append(rows, []any{l.Name, p.Name, url})
			}
		}
	}
	return rows
}

// coverRows lists the credentials that revocations have recorded.
func coverRows(s admin.Status) (rows [][]any) {
	for _, c := range s.Clients {
		for credential := range strings.FieldsSeq(c.Covers) {
			rows = append(rows, []any{c.Name, credential})
		}
	}
	return rows
}

// clientRows lists the clients that have sent requests or are revoked. If all is true, it lists every client.
func clientRows(s admin.Status, now time.Time, all bool) (rows [][]any) {
	var revokedRows [][]any
	unused := 0
	called := make(map[string]bool) // clients in which some person has sent requests
	for _, c := range s.Clients {
		if client, _, person := revocable.Name(c.Name).Split(); person && c.Requests > 0 {
			called[client] = true
		}
	}
	for _, c := range s.Clients {
		if !all && c.Requests == 0 && c.InFlight+c.Watches+c.Upgrades == 0 && !c.Revoked {
			if !called[c.Name] {
				unused++
			}
			continue
		}
		revoked := ""
		switch {
		case c.Revoked && c.RevokedUntil.IsZero():
			revoked = "until lifted"
		case c.Revoked:
			revoked = duration.HumanDuration(c.RevokedUntil.Sub(now)) + " left"
		}
		switch _, isCutoff := revocable.CutoffOf(revocable.Name(c.Name)); {
		case c.RevokedAs != "":
			revoked += " (as " + c.RevokedAs + ")"
		case isCutoff && c.Owner != "":
			revoked += " (all earlier ones of " + c.Owner + ")"
		case c.Owner != "":
			revoked += " (of " + c.Owner + ")"
		}
		row := []any{c.Name, c.InFlight, c.Watches, c.Upgrades, c.Requests, command.Age(c.LastSeen, now), revoked}
		if c.Revoked {
			revokedRows = append(revokedRows, row)
		} else {
			rows = append(rows, row)
		}
	}
	rows = slices.Concat(summarized(rows, "are active", all), summarized(revokedRows, "are revoked", all))
	// Move the one-cell summary rows to the end, where they do not break the column alignment.
	slices.SortStableFunc(rows, func(a, b []any) int { return len(b) - len(a) })
	if len(rows) == 0 {
		return nil
	}
	switch {
	case unused == 1:
		rows = append(rows, []any{"(1 more has made no requests)"})
	case unused > 1:
		rows = append(rows, []any{fmt.Sprintf("(%d more have made no requests)", unused)})
	}
	if rest := s.ClientsTotal - len(s.Clients); rest > 0 { // the status lists a limited number of clients
		rows = append(rows, []any{fmt.Sprintf("(%d more)", rest)})
	}
	return rows
}

func credentialRows(s admin.Status, now time.Time) (rows [][]any) {
	for _, c := range s.Credentials {
		rows = append(rows, []any{c.Name, expiresIn(c.ExpiresAt, now), c.Error})
	}
	return rows
}

// peerRows lists the other instances.
func peerRows(s admin.Status, now time.Time) (rows [][]any) {
	for _, p := range s.Peers {
		if !p.Self {
			rows = append(rows, peerRow(s, p, now))
		}
	}
	return rows
}

func peerRow(s admin.Status, p admin.PeerStatus, now time.Time) []any {
	config := ""
	if p.ConfigHash != "" && s.Config != nil && s.Config.Hash != "" {
		config = "DIFFERS"
		if p.ConfigHash == s.Config.Hash && len(p.ConfigDiffersIn) == 0 {
			config = "same"
		}
	}
	return []any{p.Name, control.HostState(p), command.Age(p.LastHeard, now), p.Version, config, p.UDP}
}

// widePeerRows lists all instances, including this one, with more columns.
func widePeerRows(s admin.Status, now time.Time) (rows [][]any) {
	for _, p := range s.Peers {
		name := p.Name
		load := []any{"", ""}
		if p.Self {
			name += " (this one)"
		}
		if l := p.Load; l != nil {
			load = []any{l.InFlight, l.Streams}
		}
		row := peerRow(s, p, now)
		row[0] = name
		rows = append(rows, slices.Concat(row, []any{p.Address, p.AdminAddress, strings.Join(p.KeyIDs, ",")}, load))
	}
	return rows
}

// observationRows lists how each instance sees each API server.
func observationRows(s admin.Status, now time.Time) (rows [][]any) {
	for _, p := range s.Peers {
		for _, o := range p.Observations {
			state := o.State
			if o.Through != "" {
				state += " through " + o.Through
			}
			if o.Breaker != "" && o.Breaker != "closed" {
				state += ", breaker " + o.Breaker
			}
			rows = append(rows, []any{o.Cluster, o.Upstream, p.Name, state, command.Age(o.Since, now)})
		}
	}
	slices.SortStableFunc(rows, func(a, b []any) int {
		return cmp.Or(strings.Compare(a[0].(string), b[0].(string)), strings.Compare(a[1].(string), b[1].(string)))
	})
	return rows
}

// eventRows lists the latest events.
func eventRows(s admin.Status, now time.Time) (rows [][]any) {
	const most = 5
	for _, e := range s.Events[:min(len(s.Events), most)] {
		of := strings.TrimSpace(strings.Join([]string{e.Cluster, e.Upstream, e.Client}, " "))
		rows = append(rows, []any{command.Age(e.At, now), e.Kind, of, e.Text})
	}
	return rows
}
