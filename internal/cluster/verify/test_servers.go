package verify

// A test server responds to the UID request with a 200 or 404 that is not Kubernetes's, so it can never be
// verified. If the kubeconfig's server is one, there is no cluster to protect, and the test servers that the user
// has named are exempt too. The same holds while that server fails, if the user has named it among them.

// testServers is what a [Tracker] knows for that exemption.
type testServers struct {
	primary  bool // the latest primary address that responded is a test server
	ruledOut bool // some address has responded as Kubernetes, or has refused the credential
	inUse    bool // the exemption has applied to some address
}

// allowsTestServers reports whether the exemption applies to the cluster.
func (t *Tracker) allowsTestServers() bool {
	return !t.testServers.ruledOut && t.uid == "" && t.savedUID == "" && (t.testServers.primary || t.namedPrimariesFail())
}

// namedPrimariesFail reports whether the primary addresses fail, and are merely the first in the user's list.
func (t *Tracker) namedPrimariesFail() (fail bool) {
	for _, r := range t.records {
		if r.address.Primary && !r.address.Unprobed {
			if fail = r.address.NamedAgain && r.cannotIdentify(); !fail {
				break
			}
		}
	}
	return fail
}

// primary reports whether the address counts as primary. A web server that is merely the first in the user's list
// must not displace the API servers in it.
func (r *Record) primary() bool {
	mistaken := r.address.NamedAgain && r.testServer && r.tracker.testServers.ruledOut
	return r.address.Primary && !mistaken
}

// noteTestServer records whether a response is a test server's. An error leaves that as it was.
func (r *Record) noteTestServer(resp response) {
	if r.removed() {
		return
	}
	known := &r.tracker.testServers
	switch {
	case resp.kind == hasUID, resp.kubernetes, resp.hostReport, resp.noCredential:
		known.ruledOut = true
		r.testServer = false
	case resp.kind != noResponse:
		r.testServer = resp.generic
		if r.address.Primary {
			known.primary = resp.generic
		}
	}
}
