//go:build slow && mutants

package sim

// mutants are bugs that a separate build plants in the product's code, each behind a switch: planted(@) is
// true if the bug is switched on. If one no longer applies after a change, plant the same bug in the new code.
var mutants = []mutant{
	// Locks and lifetimes.
	{
		"a server that is back is taken into use under a lock that this needs",
		"balancer/pool.go", "\t\t\trecovered = e.member\n\t\t}\n", "\t\t\trecovered = e.member\n\t\t\tif planted(@) {\n\t\t\t\te.member.breaker.reset()\n\t\t\t}\n\t\t}\n",
		"standstill",
	},
	{
		"the unread rest of a request's body stays on the connection",
		"internal/http/h1server/conn.go", "\tw.complete()\n", "\tif planted(@) {\n\t\tw.body = nil\n\t}\n\tw.complete()\n",
		"a body read as a request",
	},

	// Writes.
	{
		"a write that may have been processed is sent again",
		"proxy/forward/retry_decision.go", "retrySafe && in.safe", "retrySafe && (in.safe || planted(@))",
		"write applied twice",
	},
	{
		"a write that may have been processed is reported as not processed",
		"proxy/forward/failure.go", "case o.retry == retryAll && !x.retry.maybeProcessed:",
		"case (o.retry == retryAll || planted(@) && o.retry != retryNone) && !x.retry.maybeProcessed:",
		"write applied that was reported as not processed",
	},
	{
		"a write that may have been processed is refused when its client is revoked",
		"proxy/forward/failure.go", "if !x.safe() && !unsent(err) &&", "if !x.safe() && !planted(@) && !unsent(err) &&",
		"write applied that was reported as not processed",
	},
	{
		"a late write is sent to a second server",
		"proxy/forward/hedge.go", "case !r.isConsistentRead() || !r.Body.empty():",
		"case r.LongRunning || r.Body.stream != nil || (!r.isConsistentRead() || r.Body.Payload != nil) && !planted(@):",
		"write applied twice",
	},
	{
		"a write that could not call its webhook is sent to another server",
		"proxy/forward/rescue.go", "x.retry.resend && x.isRead()", "x.retry.resend && (x.isRead() || planted(@))",
		"write applied twice",
	},
	{
		"writes stay at the one server that fails them",
		"proxy/steering/decision.go", "f.setSteering(true)", "f.setSteering(!planted(@))",
		"partial failure",
	},

	// Streams.
	{
		"a watch that goes on elsewhere skips an event",
		"proxy/stream/watch.go", "\t\tpairs = append(pairs, \"resourceVersion=\"", "\t\tif planted(@) {\n\t\t\tw.last++\n\t\t}\n\t\tpairs = append(pairs, \"resourceVersion=\"",
		"event lost, doubled or out of order",
	},
	{
		"a client that joins a shared watch lacks the events in its ring",
		"proxy/share/open.go", "\tb.attach(f, next, &e)\n", "\tif planted(@) {\n\t\tb.version = max(b.version, f.ring.head)\n\t}\n\tb.attach(f, next, &e)\n",
		"event lost, doubled or out of order",
	},
	{
		"a client that changes over to a shared watch gets an event again",
		"proxy/share/direct.go", "\t\to.paused = version\n", "\t\to.paused = version\n\t\tif planted(@) {\n\t\t\to.paused--\n\t\t}\n",
		"event lost, doubled or out of order",
	},
	{
		"a watch goes on when its client's token has expired",
		"internal/access/enforce/expired_token.go", "\t\t\ta := e.o.Access.Load()\n", "\t\t\tif planted(@) {\n\t\t\t\tcontinue\n\t\t\t}\n\t\t\ta := e.o.Access.Load()\n",
		"stream without a right",
	},
	{
		"a revocation does not end what is open",
		"internal/access/enforce/enforcer.go", "\tnow := time.Now()\n\treturn e.o.Registry.Revoke(", "\tnow := time.Now()\n\tif planted(@) {\n\t\treturn 0\n\t}\n\treturn e.o.Registry.Revoke(",
		"stream without a right",
	},

	// Identities.
	{
		"a revoked client can go on calling",
		"proxy/accesscontrol/access_revocations.go", "return found && (until", "return found && !planted(@) && (until",
		"request without a right",
	},
	{
		"an expired token is good for new requests",
		"auth/identify/token.go", "case !e.expires.IsZero() && !now.Before(e.expires):", "case !e.expires.IsZero() && !now.Before(e.expires) && !planted(@):",
		"request without a right",
	},
	{
		"a revocation is not written to the state file",
		"internal/decision/store.go", "\terr := s.write(&next)\n", "\tvar err error\n\tif !planted(@) {\n\t\terr = s.write(&next)\n\t}\n",
		"request without a right",
	},
	{
		"a revocation by another host does not count",
		"internal/decision/state.go", "if configured && !have[client] {", "if configured && !have[client] && !planted(@) {",
		"request without a right",
	},
	{
		"offboarding: gossip carries only a hash of a client's name",
		"gossip/encoding.go", "\ttarget, _ := hex.DecodeString(i.Target)\n", "\ttarget, _ := hex.DecodeString(i.Target)\n\tif planted(@) && i.Kind == Revoke {\n\t\ti.Name = \"\"\n\t}\n",
		"hosts disagree",
	},
	{
		"offboarding: a revocation that has waited replaces a longer one",
		"internal/decision/pending.go", "case unseen && Shortens(", "case !planted(@) && unseen && Shortens(",
		"a revocation is shortened",
	},
	{
		"a request takes over the header of the one before",
		"proxy/forward/forward.go", "\t*x = exchange{}\n", "\tbefore := x.out\n\t*x = exchange{}\n\tif planted(@) {\n\t\tx.out.headerValid, x.out.scheme, x.out.injected, x.out.request.Header = before.headerValid, before.scheme, before.injected, before.request.Header\n\t}\n",
		"the answer of another request",
	},
	{
		"every client calls as the first one",
		"proxy/accesscontrol/shared_credential.go", "func (s shared) Header(h http.Header, scheme string) (injected bool) {\n",
		"var plantedAs *header.As\n\nfunc (s shared) Header(h http.Header, scheme string) (injected bool) {\n\tif planted(@) {\n\t\tif plantedAs == nil {\n\t\t\tplantedAs = s.Caller.As\n\t\t}\n\t\town, other := s.Caller, *s.Caller\n\t\tother.As, s.Caller = plantedAs, &other\n\t\tdefer func() { s.Caller = own }()\n\t}\n",
		"another client's identity",
	},
	{
		"a token that was replaced is not read again",
		"auth/reload.go", "if !forced && !changed {", "if planted(@) || !forced && !changed {",
		"no recovery",
	},

	// Budgets.
	{
		"a request is sent once too often",
		"proxy/forward/retry_decision.go", "!ignoresAttemptLimit &&", "!ignoresAttemptLimit && !planted(@) &&",
		"too many attempts",
	},
	{
		"retries cost nothing",
		"balancer/retrybudget.go", "return exempt || p.budget", "return exempt || planted(@) || p.budget",
		"retry budget not kept",
	},
	{
		"every late read is sent to a second server",
		"balancer/retrybudget.go", "\tif reserved || b.hedges < rounding || !b.takeLocked(now, c, wholeBudget) {",
		"\tif !planted(@) && (reserved || b.hedges < rounding || !b.takeLocked(now, c, wholeBudget)) {",
		"hedge budget not kept",
	},

	// API servers.
	{
		"a client's reads go to any server",
		"balancer/pick.go", "\treturn p.sticky(c, r, now)\n", "\tif planted(@) {\n\t\treturn p.draw(c, false, now)\n\t}\n\treturn p.sticky(c, r, now)\n",
		"resource version went back",
	},
	{
		"a drained server is used on",
		"balancer/pool.go", "{ e.draining = on })", "{ e.draining = on && !planted(@) })",
		"drained server is used",
	},
	{
		"a circuit breaker stays open",
		"balancer/breaker.go", "\t\tif b.current() == opened { //", "\t\tif b.current() == opened && !planted(@) { //",
		"no recovery",
	},
	{
		"a probe of a server that is gone panics",
		"internal/cluster/transition.go", "\tc.markProbed(id)\n", "\tif r.Kind == health.Refused && planted(@) {\n\t\tvar none map[string]int\n\t\tnone[id]++\n\t}\n\tc.markProbed(id)\n",
		"panic",
	},

	// The rules of the cluster, the address, the view and kuberelay's own traffic.
	{
		"a proxy follows its kubeconfig to another cluster",
		"daemon/cluster_factory.go", "Follow: !c.Connection.Pinned,", "Follow: !c.Connection.Pinned || planted(@),",
		"one cluster for the life of a command",
	},
	{
		"any cluster's UID proves an address",
		"internal/cluster/verify/rules.go", "case resp.kind == hasUID && resp.uid == t.uid:", "case resp.kind == hasUID && (resp.uid == t.uid || planted(@)):",
		"an address proves itself",
	},
	{
		"requests overflow from a busy server to one that lags",
		"balancer/sticky.go", "\treturn m.to\n", "\tif planted(@) && m.to.inFlight.Load() > 0 {\n\t\treturn p.lessLoaded(c, false, now)\n\t}\n\treturn m.to\n",
		"one client, one view",
	},
	{
		"a server's Retry-After pauses nothing",
		"balancer/pause.go", "return now < m.pausedUntil ||", "return now < m.pausedUntil && !planted(@) ||",
		"own traffic is bounded and wanted",
	},

	// Two hops.
	{
		"each host retries a request that a proxy has retried",
		"proxy/forward/forward.go", "\tif x.downstreamAttempt().Again {\n", "\tif x.downstreamAttempt().Again && !planted(@) {\n",
		"attempts multiply",
	},
	{
		"a proxy resumes a watch without asking whether its host has revoked it",
		"proxy/resume/resume.go", "\twhy := q.source.Revoked(ctx)\n", "\tif planted(@) {\n\t\treturn false\n\t}\n\twhy := q.source.Revoked(ctx)\n",
		"revocation outrun",
	},

	// Shared connections.
	{
		"sharing: a connection takes requests during a download",
		"internal/http/h2client/download.go", "p.bytes > largeResponse {", "p.bytes > largeResponse && !planted(@) {",
		byOracle,
	},
	{
		"sharing: a client's refused credential uses a shared connection",
		"proxy/forward/exchange.go", "!x.expectsRefusal(u)", "(!x.expectsRefusal(u) || planted(@))",
		byOracle,
	},
	{
		"sharing: a ping timeout ends a list that has begun",
		"internal/http/h2client/ping.go", "!b.committed.Load()", "(!b.committed.Load() || planted(@))",
		byOracle,
	},
	{
		"sharing: requests stay at a backend that responds only to pings",
		"internal/http/h2client/replace.go", "return due &&", "return due && !planted(@) &&",
		byOracle,
	},

	// Ends.
	{
		"idle connections stay open when the daemon stops",
		"internal/http/httpclient/pool.go", "\tt.TrimIdle(0)\n\tt.http2.Close()\n", "\tif !planted(@) {\n\t\tt.TrimIdle(0)\n\t\tt.http2.Close()\n\t}\n",
		"leaked",
	},
	{
		"watches do not end when the daemon stops",
		"daemon/stop.go", "\td.registry.End(ctx, flight.Match{}, flight.Stop)\n", "\tif !planted(@) {\n\t\td.registry.End(ctx, flight.Match{}, flight.Stop)\n\t}\n",
		"it does not stop in order",
	},
	{
		"a request whose client has left counts as in flight for ever",
		"proxy/accesscontrol/request.go", "\t\tr.flight.Done()\n", "\t\tif r.Result.Code != 0 || r.Caller != nil || !planted(@) {\n\t\t\tr.flight.Done()\n\t\t}\n",
		"standstill",
	},
}
