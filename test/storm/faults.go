package main

// mutants is the table of planted faults. Each is of a kind that has occurred
// in the product, or could. If one no longer applies after a change, plant the
// same fault in the new code.
var mutants = []mutant{
	{
		name:  "a request's body is read after its handler has returned",
		edits: []edit{{"internal/http/h1/server_request_body.go", "\tb.stopAndLock(until)\n\tdefer func() { <-b.readLock }()\n", "\tb.c.in.setDeadline(until)\n"}},
		found: []string{"race", "no answer", "did not reach"},
	},
	{
		name:  "a lock is not released after a breaker has opened",
		edits: []edit{{"internal/daemon/cluster/transition.go", "\tif m := c.member(id); m != nil {\n\t\tc.hooks.Observed(m.key)\n", "\tc.roster.mu.Lock()\n\tif m := c.member(id); m != nil {\n\t\tc.hooks.Observed(m.key)\n"}},
		found: []string{"the status does not answer", "not READY"},
	},
	{
		name: "a probe of a server that is gone panics",
		edits: []edit{{"internal/daemon/cluster/transition.go", "func (c *Cluster) onProbe(id string, r health.Result) {\n",
			"func (c *Cluster) onProbe(id string, r health.Result) {\n\tif r.Kind == health.Refused {\n\t\tvar none map[string]int\n\t\tnone[id]++\n\t}\n"}},
		found: []string{"panic", "the process has ended"},
	},
	{
		name:  "a connection is given back while a body is still sent on it",
		edits: []edit{{"internal/http/h1/transport_request_body.go", "\ts.x.c.kill(errUnsentBody)\n\treturn false\n", "\treturn true\n"}},
		found: []string{"malformed request reached", "RACE", "wrong answer", "body that is not its own", "with a part of its body"},
	},
	{
		name:  "a connection to an API server is kept after an answer that cannot be read",
		edits: []edit{{"internal/http/h1/transport_exchange.go", "\tx.c.kill(e.Err)\n\tx.finish(false)\n", "\tx.finish(true)\n"}},
		found: []string{"used again after an answer that cannot be read", "wrong answer", "RACE"},
	},
	{
		name: "connections of one client certificate serve everybody",
		edits: []edit{
			{"proxy/upstream/connections.go", "\tid := l.TLSIdentity()\n", "\tvar id auth.TLSIdentity\n"},
			{"proxy/upstream/upstream.go", "\tif l.TLSIdentity().IsZero() {\n\t\treturn u.plain\n\t}\n", ""},
		},
		found: []string{"made as somebody else", "made as"},
	},
	{
		name:  "a request that its client gave up is counted for ever",
		edits: []edit{{"internal/proxy/forward/forward.go", "\tx.at.Done()\n", "\tif x.HTTP.Context().Err() == nil {\n\t\tx.at.Done()\n\t}\n"}},
		found: []string{"counted that is over"},
	},
	{
		name:  "a goroutine stays behind each answer that came before the body's end",
		edits: []edit{{"internal/http/h1/transport_request_body.go", "\t\tx.bodySent(timeout)\n", "\t\tif s.err != nil {\n\t\t\tselect {}\n\t\t}\n\t\tx.bodySent(timeout)\n"}},
		found: []string{"goroutines"},
	},
	{
		name:  "a write that may have been processed is sent again",
		edits: []edit{{"internal/proxy/forward/outcome.go", "observe: ObserveReset, resend: resendSafe}", "observe: ObserveReset, resend: resendAny}"}},
		found: []string{"carried out twice", "nobody processed it"},
	},
	{
		name:  "a buffer is given back while it is in use",
		edits: []edit{{"internal/http/h1/transport_request_body.go", "\tbuf := sendBuffers.Get().(*[]byte)\n\tdefer sendBuffers.Put(buf)\n\tfor left", "\tbuf := sendBuffers.Get().(*[]byte)\n\tsendBuffers.Put(buf)\n\tfor left"}},
		found: []string{"RACE", "body that is not its own"},
	},
	{
		name: "the client's Content-Length goes on beside the one that counts",
		edits: []edit{
			{"internal/http/h1/transport_request.go", `case "Host", "Content-Length", "Transfer-Encoding", "Trailer":`, `case "Host", "Transfer-Encoding", "Trailer":`},
			{"auth/header/kind.go", "\tcase \"Content-Length\":\n\t\treturn headerDropped\n", "\tcase \"Content-Length\":\n\t\treturn headerPlain\n"},
		},
		found: []string{"malformed request reached"},
	},
	{
		name:  "a request is sent with the header of the one before it",
		edits: []edit{{"internal/proxy/forward/forward.go", "\t*x = exchange{}\n", "\tout := x.out\n\t*x = exchange{}\n\tx.out.request.Header, x.out.scheme = out.request.Header, out.scheme\n"}},
		found: []string{"made as"},
	},
	{
		name:  "a client's place in its limits is not given back",
		edits: []edit{{"internal/proxy/admission/shared.go", "\tdefer s.limiter.Done(limitKind(&s.Request.Request))\n", ""}},
		found: []string{"counted that is over"},
	},
	{
		name: "a connection to an API server that is of no more use is not closed",
		edits: []edit{
			{"internal/http/h1/transport_pool.go", "import (\n\t\"errors\"\n", "import (\n\t\"sync\"\n"},
			{"internal/http/h1/transport_pool.go", "var errDiscarded = errors.New(\"connection is no longer used\")\n", "var left sync.Map // else the garbage collector closes them\n"},
			{"internal/http/h1/transport_pool.go", "\tc.kill(errDiscarded)\n", "\tleft.Store(c, true)\n"},
		},
		found: []string{"descriptors"},
	},
	{
		name: "an answer that nobody asked for goes to the next request",
		edits: []edit{
			{"internal/http/h1/transport_conn.go", "\treturn n == 0 && err == errWouldBlock\n", "\treturn n == 0 && err == nil\n"},
			{"internal/http/h1/transport_conn.go", "\tn, err := c.nc.Read(c.one[:])\n", "\tn, err := c.nc.Read(c.one[:0])\n"},
			{"internal/http/h1/transport_mismatch.go", "\treturn len(got) == 0 && resp.StatusCode >= 400, true\n", "\treturn true, false\n"},
		},
		found: []string{"wrong answer", "answer to another request", "out of order"},
	},
}
