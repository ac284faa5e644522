package admin

// Hosts reports the effect of an operator's decision, such as a drain or revocation, on each gossiping host.
type Hosts struct {
	// Applied lists the hosts that confirmed the decision, starting with the host that received the request.
	Applied []HostEffect `json:"applied"`
	// Silent lists the hosts that did not respond in time, by name or configured address. Each applies
	// the decision when it learns of it.
	Silent []string `json:"silent,omitempty"`
}

// HostEffect is the effect of a decision on one host.
type HostEffect struct {
	Host    string `json:"host"`
	Unknown bool   `json:"unknown,omitempty"` // the decision has no effect there, because it does not know the client or the upstream
	Ended   int    `json:"ended"`             // requests and streams that were ended, or moved to another upstream
	Open    int    `json:"open,omitempty"`    // requests and streams that stay at a drained upstream until they end
	Used    bool   `json:"used,omitempty"`    // the client has called lately, or the drained upstream still gets requests

	Unsaved  bool `json:"unsaved,omitempty"`  // it could not write the decision to its state file
	Mistimed bool `json:"mistimed,omitempty"` // the decision has no effect there, because of a wrong clock
	Outdated bool `json:"outdated,omitempty"` // it runs v0.15.0 or earlier: see [Revoked].FollowsPeople

	Similar string `json:"similar,omitempty"` // as in [Revoked]
	// OtherAccount is a Unix user whom a revoked uid refuses there, although it stands for another account.
	OtherAccount string `json:"otherAccount,omitempty"`
}
