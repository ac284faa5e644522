package writeretry

// kind is a class of writes that are retried alike.
type kind uint8

const (
	kindUpdate      kind = iota // a PUT, or an apply, merge or strategic merge patch
	kindCreate                  // a POST of an object with a name
	kindCreateLease             // the same for a Lease, whose creation is a lock
	kindDelete                  // a DELETE of one object
)

// objectState is what reading the object back has shown.
type objectState uint8

const (
	objectUnread  objectState = iota // it was not read since the write was last sent
	objectUnknown                    // the read has failed, or its response is not understood
	objectGone                       // a NotFound Status names it
	objectOlder                      // it was created before the request began
	objectNew                        // it may have been created since
	objectSimilar                    // it is new, and lacks values of the create that the API server may have rewritten
	objectAsSent                     // it is new, and has every value that the create has sent
)

// progress is what is known of a write whose response was lost.
type progress struct {
	kind     kind
	repeated bool // it was sent again
	accepted bool // that has got a complete 2xx response
	object   objectState
}

// step is what to do next about a lost write.
type step uint8

const (
	stepRepeat        step = iota // send it again; a DELETE gets the UID that was read as its precondition
	stepRead                      // read the object back
	stepDryRun                    // let the API server compare the object with the create's body
	stepPassOn                    // give the client the repeat's response
	stepReportCreated             // respond 201, with the object that was read
	stepReportDeleted             // respond 200, with a Status
	stepFail                      // respond with the first attempt's 502 or 504
)

// decide is a pure function that returns the next step. It never passes on a refusal of the repeat: that would
// say that nothing has happened, although the first attempt may be its cause.
func decide(p progress) step {
	switch {
	case p.accepted:
		return stepPassOn
	case !p.repeated && (p.kind != kindDelete || p.object == objectOlder):
		return stepRepeat
	case p.kind == kindUpdate, p.kind == kindCreateLease:
		return stepFail
	case p.object == objectUnread:
		return stepRead
	case p.kind == kindCreate && p.object == objectSimilar:
		return stepDryRun
	case p.kind == kindCreate && p.object == objectAsSent:
		return stepReportCreated
	case p.kind == kindDelete && p.object == objectGone:
		return stepReportDeleted
	}
	return stepFail
}
