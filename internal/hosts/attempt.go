package hosts

import (
	"net/http"
	"strings"
)

// AttemptHeader has the [Attempt] of a request to a host. It does not go on to the API server.
const AttemptHeader = "Kuberelay-Attempt"

// Attempt is what a client that fails over between hosts says about a request. It can only make
// the host do less. The zero value is that of any other client.
type Attempt struct {
	// FailsOver is true of all such clients.
	FailsOver bool
	// Again says that an earlier attempt may have reached an API server, so that the host neither
	// retries nor hedges: the attempts of the two hops add up, and do not multiply.
	Again bool
	// Others says that the client has another host to try, so that this one does not hold the
	// request while it has no API server.
	Others bool
}

// String returns the value of [AttemptHeader].
func (a Attempt) String() string {
	text := "first"
	if a.Again {
		text = "again"
	}
	if a.Others {
		text += ", others"
	}
	return text
}

// AttemptOf reads a request's [AttemptHeader].
func AttemptOf(h http.Header) Attempt {
	values := h[AttemptHeader]
	if len(values) == 0 {
		return Attempt{}
	}
	return Attempt{FailsOver: true, Again: strings.Contains(values[0], "again"), Others: strings.Contains(values[0], "others")}
}

// OwnAnswerHeader marks a 502 or 503 as kuberelay's own, and is removed from the answers that
// kuberelay passes on. Such a 503 says that no API server has processed the request.
const OwnAnswerHeader = "Kuberelay-Own-Answer"
