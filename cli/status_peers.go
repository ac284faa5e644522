package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// writeGossipProblems says with which hosts this one cannot exchange decisions, why, and what to do.
func writeGossipProblems(b *strings.Builder, s admin.Status) {
	write := func(text, remedy string) {
		fmt.Fprintln(b, message.OneLine(text))
		if remedy != "" {
			fmt.Fprintln(b, "  → "+message.OneLine(remedy))
		}
	}
	if s.GossipError != "" {
		write("GOSSIP IS NOT RUNNING, RETRYING: "+s.GossipError, s.GossipRemedy)
		return // no peer can be reached, whatever its own state is
	}
	if s.Alone() {
		write("THIS HOST IS ALONE: it does not learn of revocations that are made on other hosts", "")
	}
	for _, p := range s.AbsentPeers {
		write("No contact with "+cmp.Or(p.Name, p.Address)+": "+p.Reason, p.Remedy)
	}
}
