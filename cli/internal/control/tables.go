package control

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// HostState is a host's state in a table.
func HostState(p admin.PeerStatus) string {
	if p.Drained {
		return p.State + ",drained"
	}
	return p.State
}

// LeftoverProcessesNote is printed after ending an exec session. A node does not signal the processes of a
// session whose client has disconnected, and kuberelay sends no input of its own.
const LeftoverProcessesNote = "Processes that were started there may go on, unrecorded. Stop them in the container, or delete the pod."

// DescribeContainer names the container of an exec session. A client may leave out the name if the pod has only one.
func DescribeContainer(cluster, namespace, pod, container string) string {
	where := "the only container"
	if container != "" {
		where = "container " + container
	}
	return message.OneLine(fmt.Sprintf("%s of pod %s/%s in cluster %s", where, namespace, pod, cluster))
}

// ShortID returns a prefix of an Audit-Id. Its 48 random bits are enough to tell millions of sessions apart.
func ShortID(id string) string { return fmt.Sprintf("%.13s", id) }

// CallerName returns CLIENT or CLIENT/PERSON, as kuberelay revoke accepts it.
func CallerName(client, person string) string { return revocable.OfCaller(client, person).String() }

// WriteProblems writes each problem, and a remedy after the last of those that share it. Unless all is true, it shortens a long list.
func WriteProblems(b *strings.Builder, problems []diagnosis.Problem, all bool) {
	for i, p := range problems {
		if i == 0 {
			b.WriteString("\n")
		} else if i == command.SummaryRows && !all {
			fmt.Fprintf(b, "(%d problems; -o wide lists the other %d)\n", len(problems), len(problems)-i)
			return
		}
		fmt.Fprintf(b, "%s: %s\n", strings.ToUpper(p.Severity), strings.ReplaceAll(p.Cause, "\n", "\n  "))
		if next := i + 1; next == len(problems) || next == command.SummaryRows && !all || problems[next].Remedy != p.Remedy {
			fmt.Fprintf(b, "  → %s\n", p.Remedy)
		}
	}
}

// GrantHeading is the heading of a table of [GrantRows].
const GrantHeading = "REQUEST\tCLIENT\tCLUSTER\tGRANT\tSTATE\tAPPROVED BY\tREASON"

// AllGrants returns the pending and active access requests, and then the suspended ones.
func AllGrants(s admin.Status) []admin.GrantStatus { return slices.Concat(s.Grants, s.SuspendedGrants) }

// GrantRows lists access requests.
func GrantRows(grants []admin.GrantStatus, now time.Time) (rows [][]any) {
	for _, g := range grants {
		state := duration.HumanDuration(max(g.Until.Sub(now), 0)) + " left"
		switch {
		case g.Suspended:
			state = "SUSPENDED, " + state
		case g.Waits():
			state = fmt.Sprintf("WAITS, %s, %d of %s", g.For, len(g.ApprovedBy), message.Count(g.Approvals, "approval"))
		}
		rows = append(rows, []any{g.Request, g.Client, g.Cluster, g.Policy, state, strings.Join(g.ApprovedBy, ", "), g.Reason})
	}
	return rows
}
