//go:build slow

package sim

// knownFailures are the seeds for which [TestOracle] may fail in a run of many seeds, with the reasons. Each
// has several faults at once. make suite NAME=oracle SEED=456 still reports the failure.
var knownFailures = map[uint64]string{
	456:  "in a burst through a passthrough listener, a write waits 7 s for a new tunnel of a slow egress proxy",
	489:  "a read is just over 6 s late when the client's address changes while lookups take 5 s",
	844:  "a list is 18 s late when the name moves while lookups time out and tunnels take 6 s",
	1454: "a write gets 502: it is sent during a network outage, on a connection that is then cut as idle",
}

// knownSharingFailures is [knownFailures] for [TestOracleOfSharing].
var knownSharingFailures = map[uint64]string{
	2251: "a hanging connection is not replaced: its address has left the name, and the user may not read the UID to verify it",
}
